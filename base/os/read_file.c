/* Reads a whole file into memory. */
#include "base/os/read_file.h"

#include <errno.h>
#include <stdio.h>

#define READ_BYTES 65536

int read_file(const char *path, size_t max_bytes, struct buffer *out, const char **failed_call)
{
    FILE *file = fopen(path, "re");
    if (failed_call != NULL) {
        *failed_call = file == NULL ? "open" : "read";
    }
    if (file == NULL) {
        return errno;
    }
    while (!feof(file) && !ferror(file) && out->len <= max_bytes) {
        uint8_t *dest = buffer_reserve(out, READ_BYTES);
        out->len += fread(dest, 1, READ_BYTES, file);
    }
    int error = ferror(file) ? errno : out->len > max_bytes ? EFBIG : 0;
    fclose(file);
    return error;
}

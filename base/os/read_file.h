/* Reads a whole file into memory. */
#ifndef BASE_OS_READ_FILE_H
#define BASE_OS_READ_FILE_H

#include "base/bytes.h"

/* Appends the file to `out`. Returns 0 or an errno, which is EFBIG if `out` would grow past max_bytes. If `failed_call`
 * is not NULL, it is set to "open" or "read" for the error message. */
int read_file(const char *path, size_t max_bytes, struct buffer *out, const char **failed_call);

#endif

#include "base/os/read_error.h"

#include "base/error.h"
#include <errno.h>
#include <string.h>

/* File systems with checksums report a mismatch as EIO or EBADMSG, and bad metadata as EUCLEAN. */
static const int corruption[] = {EIO, EBADMSG, EUCLEAN};

bool read_error_is_corruption(int error_number)
{
    for (size_t i = 0; i < sizeof corruption / sizeof corruption[0]; i++) {
        if (error_number == corruption[i]) {
            return true;
        }
    }
    return false;
}

bool read_error_reports_corruption(int error, const char *reason)
{
    if (error != ERR_IO || reason == NULL) {
        return error == ERR_CORRUPT_DATA;
    }
    for (size_t i = 0; i < sizeof corruption / sizeof corruption[0]; i++) {
        if (strstr(reason, strerror(corruption[i])) != NULL) {
            return true;
        }
    }
    return false;
}

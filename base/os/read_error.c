#include "base/os/read_error.h"

#include "base/error.h"
#include <errno.h>

/* File systems with checksums report a mismatch as EIO or EBADMSG, and bad metadata as EUCLEAN. */
bool read_error_is_corruption(int error_number)
{
    return error_number == EIO || error_number == EBADMSG || error_number == EUCLEAN;
}

int read_error_code(int error_number)
{
    return read_error_is_corruption(error_number) ? ERR_CORRUPT_DATA : ERR_IO;
}

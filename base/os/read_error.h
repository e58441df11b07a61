/* Decides whether a failed read means that the file is corrupt. Other failures, such as a lack of memory, say nothing
 * about the file. */
#ifndef BASE_OS_READ_ERROR_H
#define BASE_OS_READ_ERROR_H

#include <stdbool.h>

bool read_error_is_corruption(int error_number);
int read_error_code(int error_number); /* ERR_CORRUPT_DATA or ERR_IO */

#endif

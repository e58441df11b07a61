/* Decides whether a failed read means that the file is corrupt. Other failures, such as a lack of memory, say nothing
 * about the file. */
#ifndef BASE_OS_READ_ERROR_H
#define BASE_OS_READ_ERROR_H

#include <stdbool.h>

bool read_error_is_corruption(int error_number);
/* For an error of base/error.h and its reason, which may be NULL. The reason of ERR_IO has the text of the errno value. */
bool read_error_reports_corruption(int error, const char *reason);

#endif

/* Writes a whole buffer, retrying after short writes and interruptions by signals. */
#ifndef BASE_OS_WRITE_ALL_H
#define BASE_OS_WRITE_ALL_H

#include "base/bytes.h"

/* Returns 0 or an errno. After a failure, some of the data may have been written. */
int write_all(int fd, struct bytes data);

#endif

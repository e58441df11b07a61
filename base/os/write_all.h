/* Writes a whole buffer, retrying after short writes and interruptions by signals. */
#ifndef BASE_OS_WRITE_ALL_H
#define BASE_OS_WRITE_ALL_H

#include "base/bytes.h"

/* 0, or the errno of what stopped it; some of it may be written then. */
int write_all(int fd, struct bytes data);

#endif

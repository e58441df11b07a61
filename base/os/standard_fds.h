/* A program that starts without descriptor 0, 1 or 2 would get that number for its next file or socket. Its output
 * would then go into that file, and libuv aborts when it closes such a descriptor. */
#ifndef BASE_OS_STANDARD_FDS_H
#define BASE_OS_STANDARD_FDS_H

/* Opens /dev/null for each standard descriptor that is closed, as Go's runtime does. Exits with 1 if that fails. Call
 * it first in main. */
void standard_fds_open(void);

#endif

/* Writes a whole buffer to a file descriptor. */
#include "base/os/write_all.h"

#include <errno.h>
#include <unistd.h>

int write_all(int fd, struct bytes data)
{
    while (data.len > 0) {
        ssize_t n = write(fd, data.data, data.len);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n <= 0) {
            return n < 0 ? errno : EIO;
        }
        data = bytes_skip(data, (size_t)n);
    }
    return 0;
}

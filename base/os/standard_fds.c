/* Opens the standard descriptors that the parent process left closed. */
#include "base/os/standard_fds.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

void standard_fds_open(void)
{
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        if (fcntl(fd, F_GETFD) < 0 && open("/dev/null", O_RDWR) != fd) {
            perror("Error: start the program with standard input, output and error open; could not open /dev/null");
            _exit(1);
        }
    }
}

#include "base/os/direct_file.h"

#include "base/os/pinned_dir.h"
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

int direct_file_open(struct direct_file *file, const char *path)
{
    file->fd = pinned_dir_open(path, O_RDONLY | O_CLOEXEC, 0);
    file->direct = file->fd >= 0 && fcntl(file->fd, F_SETFL, O_DIRECT) == 0;
    return file->fd < 0 ? -1 : 0;
}

ssize_t direct_file_read(struct direct_file *file, void *data, size_t len, uint64_t offset)
{
    size_t done = 0;
    while (done < len) {
        if (!file->direct) {
            (void)posix_fadvise(file->fd, (off_t)(offset + done), (off_t)(len - done), POSIX_FADV_DONTNEED);
        }
        ssize_t got = pread(file->fd, (uint8_t *)data + done, len - done, (off_t)(offset + done));
        if (got < 0 && errno == EINVAL && file->direct && fcntl(file->fd, F_SETFL, 0) == 0) {
            file->direct = false; /* some file systems accept the flag and refuse the read */
        } else if (got < 0 && errno != EINTR) {
            return -1;
        }
        done += got < 0 ? 0 : (size_t)got;
        if (got == 0 || (file->direct && done % DIRECT_FILE_BLOCK != 0)) {
            break; /* the end of the file, from where a direct read would be misaligned */
        }
    }
    return (ssize_t)done;
}

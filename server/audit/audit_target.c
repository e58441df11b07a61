/* Opens, writes and rotates the audit log's destination. */
#include "server/audit/audit_target.h"

#include "base/os/write_all.h"
#include "base/os/writeback.h"
#include "server/config/config.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define PAGE 4096
#define CHUNK_BYTES ((size_t)256 << 10) /* limit for one write to a file; under half the smallest max_bytes */

/* --- open, close -------------------------------------------------------------------------------------------------- */

static bool is_socket(const struct audit_target *t)
{
    return strncmp(t->name, CONFIG_AUDIT_SOCKET, strlen(CONFIG_AUDIT_SOCKET)) == 0;
}

bool audit_target_is_file(const struct audit_target *t)
{
    return t->name != NULL && config_audit_is_file(t->name);
}

/* Prefers a datagram socket, which keeps lines whole. Falls back to a stream socket if the listener is one. */
static int open_socket(struct audit_target *t, bool wait)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const char *path = t->name + strlen(CONFIG_AUDIT_SOCKET);
    int fd = -1, error = ENAMETOOLONG;
    if (strlen(path) < sizeof address.sun_path) {
        memcpy(address.sun_path, path, strlen(path)); /* the rest of sun_path is already zero */
        for (int packets = 1; packets >= 0; packets--) {
            fd = socket(AF_UNIX, (packets ? SOCK_DGRAM : SOCK_STREAM) | SOCK_CLOEXEC | (wait ? 0 : SOCK_NONBLOCK), 0);
            error = connect(fd, (struct sockaddr *)&address, sizeof address) == 0 ? 0 : errno;
            t->packets = packets;
            if (error != EPROTOTYPE) {
                break;
            }
            close(fd);
        }
    }
    if (error == 0 && fcntl(fd, F_SETFL, 0) != 0) { /* writes may block */
        error = errno;
    }
    t->fd = error == 0 ? fd : -1;
    if (error != 0 && fd >= 0) {
        close(fd);
    }
    return error;
}

static int open_target(struct audit_target *t, bool wait)
{
    if (strcmp(t->name, "-") == 0) {
        t->fd = STDOUT_FILENO;
        return 0;
    }
    if (is_socket(t)) {
        return open_socket(t, wait);
    }
    t->fd = open(t->name, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    return t->fd >= 0 ? 0 : errno;
}

int audit_target_open(struct audit_target *t)
{
    const int error = open_target(t, false);
    return error == EAGAIN ? 0 : error;
}

void audit_target_close(struct audit_target *t)
{
    if (t->fd > STDERR_FILENO) {
        close(t->fd);
    }
    t->fd = -1;
    buffer_free(&t->laid_out);
}

/* --- lines -------------------------------------------------------------------------------------------------------- */

/* Returns the leading whole lines that fit in `most` bytes, but at least one line. */
static struct bytes first_lines(struct bytes lines, size_t most)
{
    const uint8_t *last = lines.len <= most ? lines.data + lines.len - 1 : memrchr(lines.data, '\n', most);
    last = last != NULL ? last : memchr(lines.data, '\n', lines.len);
    return last == NULL ? lines : bytes_of(lines.data, (size_t)(last + 1 - lines.data));
}

/* A partly written chunk counts as unwritten, because the retry may go to a new listener. */
static size_t write_stream(int fd, struct bytes lines, int *error)
{
    size_t done = 0;
    while (done < lines.len && *error == 0) {
        struct bytes chunk = first_lines(bytes_skip(lines, done), PAGE);
        *error = write_all(fd, chunk);
        done += *error == 0 ? chunk.len : 0;
    }
    return done;
}

static size_t write_packets(int fd, struct bytes lines, int *error)
{
    size_t done = 0;
    while (done < lines.len) {
        struct bytes line = first_lines(bytes_skip(lines, done), 1);
        if (send(fd, line.data, line.len, MSG_NOSIGNAL) >= 0) {
            done += line.len;
        } else if (errno != EINTR) {
            *error = errno;
            return done;
        }
    }
    return done;
}

/* --- a file ------------------------------------------------------------------------------------------------------- */

/* Pads the lines with spaces so that none crosses a page boundary. `size` is the file's current size. */
static void lay_out(struct buffer *out, struct bytes lines, uint64_t size)
{
    while (lines.len > 0) {
        size_t page_left = PAGE - (size_t)((size + out->len) % PAGE);
        if (lines.len <= page_left) {
            buffer_append(out, lines.data, lines.len);
            return;
        }
        const uint8_t *last = memrchr(lines.data, '\n', page_left);
        size_t whole = last == NULL ? 0 : (size_t)(last + 1 - lines.data);
        const uint8_t *end = memchr(lines.data + whole, '\n', lines.len - whole);
        size_t next = end == NULL ? lines.len - whole : (size_t)(end + 1 - lines.data) - whole;
        if (next > PAGE) { /* a line longer than a page always crosses a boundary */
            buffer_append(out, lines.data, whole + next);
            lines = bytes_skip(lines, whole + next);
            continue;
        }
        buffer_append(out, lines.data, whole);
        lines = bytes_skip(lines, whole);
        if (page_left > whole) { /* pad after the newline; JSON readers skip the spaces */
            uint8_t *blanks = buffer_reserve(out, page_left - whole);
            memset(blanks, ' ', page_left - whole);
            out->len += page_left - whole;
        }
    }
}

/* Opens the file if needed and stats it. A file that was deleted is re-created, or its lines would be lost. */
static int find_end(struct audit_target *t, struct stat *info)
{
    for (bool again = false;; again = true) {
        int error = t->fd >= 0 ? 0 : open_target(t, true);
        if (error != 0 || fstat(t->fd, info) != 0) {
            return error != 0 ? error : errno;
        }
        if (info->st_nlink > 0 || again) {
            return 0;
        }
        audit_target_close(t);
    }
}

/* Rotates: renames the file to NAME.1, replacing the previous one, and opens a new file. */
static int rotate(struct audit_target *t)
{
    char before[4096];
    if (snprintf(before, sizeof before, "%s.1", t->name) >= (int)sizeof before) {
        return ENAMETOOLONG;
    }
    if (rename(t->name, before) != 0 && errno != ENOENT) {
        return errno;
    }
    audit_target_close(t);
    return open_target(t, true);
}

static void lay_out_behind(struct audit_target *t, struct bytes lines, uint64_t size)
{
    struct buffer *out = &t->laid_out;
    uint8_t last = '\n';
    out->len = 0;
    if (size > 0 && pread(t->fd, &last, 1, (off_t)size - 1) == 1 && last != '\n' && last != ' ') {
        buffer_append(out, "\n", 1); /* the file ends with an incomplete line */
    }
    lay_out(out, lines, size);
}

/* Evicts written data from the page cache. It would displace the backend's pages, and a large writeback would delay WAL
 * syncs. The first POSIX_FADV_DONTNEED on a range starts its writeback, and the second frees its pages. */
static void leave_cache(const struct audit_target *t, off_t before, off_t now)
{
    off_t end = now / WRITEBACK_BYTES * WRITEBACK_BYTES;
    if (end > before) {
        posix_fadvise(t->fd, 0, end, POSIX_FADV_DONTNEED);
    }
}

/* Appends all of the bytes, or none on error. Returns 0 or an errno. */
static int append(const struct audit_target *t, struct bytes bytes, uint64_t size)
{
    int error = write_all(t->fd, bytes);
    if (error == 0 && t->durable && fdatasync(t->fd) != 0 && errno != EINVAL) { /* EINVAL: not a regular file */
        error = errno;
    }
    if (error != 0) {
        (void)!ftruncate(t->fd, (off_t)size); /* on failure, the next line starts after the partial one */
    }
    leave_cache(t, (off_t)size, (off_t)(size + bytes.len));
    return error;
}

static int write_chunk(struct audit_target *t, struct bytes lines)
{
    struct stat info;
    int error = find_end(t, &info);
    if (error != 0) {
        return error;
    }
    uint64_t size = (uint64_t)info.st_size;
    lay_out_behind(t, lines, size);
    if (t->max_bytes > 0 && size > 0 && size + t->laid_out.len > t->max_bytes / 2) {
        error = rotate(t);
        size = 0;
        lay_out_behind(t, lines, size);
    }
    return error != 0 ? error : append(t, buffer_bytes(&t->laid_out), size);
}

static size_t write_file(struct audit_target *t, struct bytes lines, int *error)
{
    size_t done = 0;
    while (done < lines.len && *error == 0) {
        struct bytes chunk = first_lines(bytes_skip(lines, done), CHUNK_BYTES);
        *error = write_chunk(t, chunk);
        done += *error == 0 ? chunk.len : 0;
    }
    return done;
}

/* --- any destination  */

size_t audit_target_write(struct audit_target *t, struct bytes lines, int *error)
{
    *error = 0;
    if (audit_target_is_file(t)) {
        return write_file(t, lines, error);
    }
    *error = t->fd >= 0 ? 0 : open_target(t, true);
    if (*error != 0) {
        return 0;
    }
    size_t done = (is_socket(t) && t->packets ? write_packets : write_stream)(t->fd, lines, error);
    if (*error != 0 && is_socket(t)) {
        audit_target_close(t); /* the listener may have restarted */
    }
    return done;
}

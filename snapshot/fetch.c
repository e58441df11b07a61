/* Downloads a remote snapshot into an unnamed temporary file. */
#include "snapshot/fetch.h"

#include "base/error.h"
#include "snapshot/s3/object_credentials.h"
#include "snapshot/s3/object_read.h"
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

/* Creates a file without a name, which disappears when it is closed, even after a crash. */
static int open_nameless(const char *directory)
{
    int fd = open(directory, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (fd >= 0 || (errno != EOPNOTSUPP && errno != EISDIR)) {
        return fd;
    }
    char *name = mem_printf("%s/kedge-fetch.XXXXXX", directory); /* O_TMPFILE is not supported */
    fd = mkostemp(name, O_CLOEXEC);
    if (fd >= 0) {
        unlink(name);
    }
    free(name);
    return fd;
}

int snapshot_fetch(struct snapshot_file *file, const char *url, char **reason)
{
    struct arena arena = {0};
    struct object_url parsed;
    const char *directory = getenv("TMPDIR"), *credentials, *why;
    directory = directory != NULL && *directory != '\0' ? directory : "/tmp";
    const char *wrong = object_url_parse(&arena, url, &parsed);
    wrong = wrong != NULL ? wrong : object_credentials_chosen(&credentials);
    int fd = wrong == NULL ? open_nameless(directory) : -1, error = fd < 0 ? ERR_INVALID : 0;
    if (wrong == NULL && fd < 0) {
        wrong = arena_printf(&arena, "%s: %s", directory, strerror(errno));
    }
    if (error == 0) {
        const struct object_store_config config = {.url = url, .credentials = credentials, .awaited = true};
        struct object_store *store = object_store_new(&config);
        error = object_read_to_file(store, "", fd, &why);
        if (error != 0) {
            wrong =
                arena_printf(&arena, error == ERR_DISK_FULL ? "%s: %s (set TMPDIR to use another directory)" : "%.0s%s",
                             directory, why);
        }
        object_store_free(store);
    }
    if (error == 0) {
        error = snapshot_file_take(file, fd) == 0 ? 0 : ERR_IO;
    } else if (fd >= 0) {
        close(fd);
    }
    *reason = wrong == NULL ? NULL : mem_strdup(wrong);
    arena_free(&arena);
    return error;
}

/* Finds the component of a path that denies access. */
#include "base/os/permission.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

/* Checks with the real user ID, since no kedge program is setuid. Older container runtimes reject the newer system call
 * that uses the effective ID, with an error that looks like a denied file. */
static int lacks(const char *path, int mode)
{
    return access(path, mode) == 0 ? 0 : errno;
}

/* Returns false if permissions or a read-only file system deny access to this path. */
static bool given(struct arena *arena, const char *path, int mode, struct permission *lacking)
{
    struct stat info;
    int failed = lacks(path, mode);
    *lacking = (struct permission){.path = path, .read_only = failed == EROFS};
    if (failed == EROFS) {
        lacking->text = arena_printf(arena, "%s is on a read-only file system", path);
        return false;
    }
    if ((failed != EACCES && failed != EPERM) || stat(path, &info) != 0 ||
        ((mode & X_OK) != 0 && !S_ISDIR(info.st_mode))) {
        return true; /* other errors, such as a file in place of a directory, are not about permissions */
    }
    lacking->own = info.st_uid == getuid();
    lacking->text = arena_printf(
        arena, "%s is owned by user %u and group %u (mode %04o), but this process runs as user %u and group %u", path,
        info.st_uid, info.st_gid, info.st_mode & 07777, getuid(), getgid());
    return false;
}

/* Checks each directory from the top down, and reports the first that denies access. */
bool permission_given(struct arena *arena, const char *path, int mode, struct permission *lacking)
{
    const char *above = *path == '/' ? "/" : ".";
    for (const char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        const char *part = arena_printf(arena, "%.*s", (int)(slash - path), path);
        if (lacks(part, F_OK) == ENOENT) {
            return given(arena, above, W_OK | X_OK, lacking);
        }
        if (!given(arena, part, X_OK, lacking)) {
            return false;
        }
        above = part;
    }
    return lacks(path, F_OK) == ENOENT ? given(arena, above, W_OK | X_OK, lacking) : given(arena, path, mode, lacking);
}

/* Finds the component of a path that denies access. */
#include "base/os/permission.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

/* None of our programs runs with a borrowed user, so the real one is asked for: the newer system call that takes the
 * effective one is refused by older container runtimes, as if the file were. */
static int lacks(const char *path, int mode)
{
    return access(path, mode) == 0 ? 0 : errno;
}

/* False: it refuses, for a reason that permissions are. */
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
        return true; /* a file in a folder's place has no right to be searched either */
    }
    lacking->own = info.st_uid == getuid();
    lacking->text = arena_printf(
        arena, "%s is owned by user %u and group %u (mode %04o), but this process runs as user %u and group %u", path,
        info.st_uid, info.st_gid, info.st_mode & 07777, getuid(), getgid());
    return false;
}

/* Folder by folder, from the root on: the first that does not let through. */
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

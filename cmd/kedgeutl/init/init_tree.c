/* Reads a directory, and collects the changes to it in memory. */
#include "cmd/kedgeutl/init/init_tree.h"

#include "base/buffer_move.h"
#include "base/os/read_file.h"
#include "base/os/write_all.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>

#define MAX_FILE_BYTES ((size_t)1 << 20)

void init_tree_fail(struct init_tree *tree, const char *error)
{
    tree->error = tree->error != NULL ? tree->error : error;
}

static void fail_to_read(struct init_tree *tree, const char *path, int error)
{
    if (error != 0 && error != ENOENT) {
        init_tree_fail(tree, arena_printf(tree->arena, "cannot read %s/%s: %s", tree->root, path, strerror(error)));
    }
}

static const char *path_of(struct init_tree *tree, const char *directory, const char *name)
{
    return strcmp(directory, ".") == 0 ? name : arena_printf(tree->arena, "%s/%s", directory, name);
}

/* The link to the file, or the one at the end of the list. */
static struct init_file **link_to(struct init_tree *tree, const char *path)
{
    struct init_file **link = &tree->files;
    while (*link != NULL && strcmp((*link)->path, path) != 0) {
        link = &(*link)->next;
    }
    return link;
}

static struct bytes read_from_disk(struct init_tree *tree, const char *path)
{
    struct buffer content = {0};
    const int error = tree->root == NULL ? ENOENT
                                         : read_file(arena_printf(tree->arena, "%s/%s", tree->root, path),
                                                     MAX_FILE_BYTES, &content, NULL);
    fail_to_read(tree, path, error);
    buffer_append(&content, "", 1);
    const struct bytes copy = buffer_move_bytes(&content, tree->arena);
    return error == 0 ? bytes_of(copy.data, copy.len - 1) : (struct bytes){0};
}

struct bytes init_tree_read_bytes(struct init_tree *tree, const char *directory, const char *name)
{
    const char *path = path_of(tree, directory, name);
    const struct init_file *file = *link_to(tree, path);
    return file != NULL && file->text != NULL ? bytes_str(file->text) : read_from_disk(tree, path);
}

const char *init_tree_read(struct init_tree *tree, const char *directory, const char *name)
{
    return (const char *)init_tree_read_bytes(tree, directory, name).data;
}

const char *init_tree_path(struct init_tree *tree, const char *directory, const char *name)
{
    const char *path = path_of(tree, directory, name);
    struct init_file *file = *link_to(tree, path);
    if (file == NULL || file->text == NULL) {
        return arena_printf(tree->arena, "%s/%s", tree->root, path);
    }
    if (file->memory_path == NULL) {
        const int fd = memfd_create(name, MFD_CLOEXEC); /* it stays open until the process exits */
        const int error = fd < 0 ? errno : write_all(fd, bytes_str(file->text));
        if (error != 0) {
            init_tree_fail(tree, arena_printf(tree->arena, "cannot keep %s in memory: %s", path, strerror(error)));
        }
        file->memory_path = arena_printf(tree->arena, "/proc/self/fd/%d", fd);
    }
    return file->memory_path;
}

const char **init_tree_list(struct init_tree *tree, const char *directory, const char *prefix)
{
    struct dirent **entries = NULL;
    const int count = tree->root == NULL ? 0
                                         : scandir(arena_printf(tree->arena, "%s/%s", tree->root, directory), &entries,
                                                   NULL, alphasort);
    fail_to_read(tree, directory, count < 0 ? errno : 0);
    const char **names = arena_zalloc(tree->arena, (size_t)(count + 2) * sizeof *names), **end = names;
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        if (*name != '.' && entries[i]->d_type != DT_REG && strncmp(name, prefix, strlen(prefix)) == 0) {
            *end++ = arena_printf(tree->arena, "%s", name);
        }
        free(entries[i]);
    }
    free(entries);
    return names;
}

static void find_in(struct init_tree *tree, const char *directory, const char *pattern, struct buffer *paths)
{
    DIR *entries = opendir(arena_printf(tree->arena, "%s/%s", tree->root, directory));
    if (entries == NULL) {
        return;
    }
    for (const struct dirent *entry; (entry = readdir(entries)) != NULL;) {
        const char *name = entry->d_name;
        struct stat status;
        if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || strcmp(name, ".git") == 0 ||
            fstatat(dirfd(entries), name, &status, AT_SYMLINK_NOFOLLOW) != 0) {
            continue;
        }
        const char *path = path_of(tree, directory, arena_printf(tree->arena, "%s", name));
        if (S_ISDIR(status.st_mode)) {
            find_in(tree, path, pattern, paths);
        } else if (S_ISREG(status.st_mode) && fnmatch(pattern, name, 0) == 0) {
            buffer_append(paths, &path, sizeof path);
        }
    }
    closedir(entries);
}

const char **init_tree_find(struct init_tree *tree, const char *pattern)
{
    struct buffer found = {0};
    find_in(tree, ".", pattern, &found);
    const char **paths = arena_zalloc(tree->arena, found.len + sizeof *paths);
    if (found.len > 0) {
        memcpy(paths, found.data, found.len);
    }
    buffer_free(&found);
    return paths;
}

unsigned long init_tree_highest_number(struct init_tree *tree, const char *directory, const char *prefix)
{
    unsigned long highest = 0;
    for (const char **name = init_tree_list(tree, directory, prefix); *name != NULL; name++) {
        const unsigned long number = strtoul(*name + strlen(prefix), NULL, 10);
        highest = number > highest ? number : highest;
    }
    return highest;
}

void init_tree_add(struct init_tree *tree, const char *directory, const char *name, mode_t mode, const char *text)
{
    const char *path = path_of(tree, directory, name);
    struct init_file **link = link_to(tree, path), *file = arena_alloc(tree->arena, sizeof *file);
    *file =
        (struct init_file){*link == NULL ? NULL : (*link)->next, path, text, read_from_disk(tree, path), mode, NULL};
    *link = file->old.data != NULL && bytes_equal(file->old, bytes_str(text)) ? file->next : file;
}

void init_tree_set_aside(struct init_tree *tree, const char *directory)
{
    struct init_file *file = arena_zalloc(tree->arena, sizeof *file);
    file->path = directory;
    *link_to(tree, directory) = file;
}

bool init_tree_changes(struct init_tree *tree, const char *directory, const char *name)
{
    return *link_to(tree, path_of(tree, directory, name)) != NULL;
}

bool init_tree_replaces(struct init_tree *tree, const char *directory, const char *name)
{
    return (init_tree_changes(tree, directory, name) || *link_to(tree, directory) != NULL) &&
           read_from_disk(tree, path_of(tree, directory, name)).data != NULL;
}

const char *init_tree_original(struct init_tree *tree, const char *directory, const char *name)
{
    return init_tree_read(tree, path_of(tree, INIT_GENERATED, directory), name);
}

void init_tree_add_original(struct init_tree *tree, const char *directory, const char *name, const char *text)
{
    init_tree_add(tree, path_of(tree, INIT_GENERATED, directory), name, INIT_SECRET, text);
}

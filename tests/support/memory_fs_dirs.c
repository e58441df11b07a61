/* The directories of the in-memory file system: which file has which name, and when a change of that is durable. */
#include "tests/support/memory_fs_impl.h"
#include <errno.h>
#include <stdlib.h>

/* --- names -------------------------------------------------------------------------------------------------------- */

struct name *memory_fs_find(const struct names *names, const char *path)
{
    for (size_t i = 0; i < names->count; i++) {
        if (strcmp(names->list[i].path, path) == 0) {
            return &names->list[i];
        }
    }
    return NULL;
}

void memory_fs_set_name(struct names *names, const char *path, struct inode *inode)
{
    struct name *old = memory_fs_find(names, path);
    memory_fs_inode_ref(inode);
    if (old != NULL) {
        memory_fs_inode_unref(old->inode);
        old->inode = inode;
        if (inode == NULL) {
            free(old->path);
            *old = names->list[--names->count];
        }
    } else if (inode != NULL) {
        names->list = mem_realloc(names->list, (names->count + 1) * sizeof *names->list);
        names->list[names->count++] = (struct name){.path = mem_strdup(path), .inode = inode};
    }
}

static char *dir_of(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash == NULL ? mem_strdup(".") : mem_printf("%.*s", (int)(slash - path), path);
}

void memory_fs_change(struct memory_fs *m, const char *path, struct inode *inode, bool tied)
{
    memory_fs_set_name(&m->now, path, inode);
    m->changes = mem_realloc(m->changes, (m->change_count + 1) * sizeof *m->changes);
    m->changes[m->change_count++] = (struct change){
        .dir = dir_of(path), .path = mem_strdup(path), .inode = memory_fs_inode_ref(inode), .tied = tied};
}

void memory_fs_drop_change(struct change *c)
{
    free(c->dir);
    free(c->path);
    memory_fs_inode_unref(c->inode);
}

/* --- the vtable --------------------------------------------------------------------------------------------------- */

/* The part of `path` below `dir`, or NULL. */
static const char *below(const char *path, const char *dir)
{
    size_t len = strlen(dir);
    return strncmp(path, dir, len) == 0 && path[len] == '/' ? path + len + 1 : NULL;
}

/* Files first, then directories. */
static const char *path_at(const struct memory_fs *m, size_t i)
{
    return i < m->now.count ? m->now.list[i].path : m->dirs[i - m->now.count];
}

static size_t dir_number(const struct memory_fs *m, const char *path)
{
    size_t i = 0;
    while (i < m->dir_count && strcmp(m->dirs[i], path) != 0) {
        i++;
    }
    return i;
}

static bool has_content(const struct memory_fs *m, const char *dir)
{
    for (size_t i = 0; i < m->now.count + m->dir_count; i++) {
        if (below(path_at(m, i), dir) != NULL) {
            return true;
        }
    }
    return false;
}

static int m_make_dir(const struct wal_fs *fs, const char *path)
{
    struct memory_fs *m = memory_fs_of(fs);
    int error = memory_fs_count_call(m, "make_dir");
    if (error != 0 || dir_number(m, path) < m->dir_count || has_content(m, path)) {
        return error != 0 ? error : -EEXIST;
    }
    m->dirs = mem_realloc(m->dirs, (m->dir_count + 1) * sizeof *m->dirs);
    m->dirs[m->dir_count++] = mem_strdup(path);
    return 0;
}

static int m_remove_dir(const struct wal_fs *fs, const char *path)
{
    struct memory_fs *m = memory_fs_of(fs);
    int error = memory_fs_count_call(m, "remove_dir");
    if (error != 0 || has_content(m, path)) {
        return error != 0 ? error : -ENOTEMPTY;
    }
    size_t i = dir_number(m, path);
    if (i < m->dir_count) {
        free(m->dirs[i]);
        m->dirs[i] = m->dirs[--m->dir_count];
    }
    return 0;
}

static int m_list(const struct wal_fs *fs, const char *path, void (*each)(void *arg, const char *name), void *arg)
{
    struct memory_fs *m = memory_fs_of(fs);
    int error = memory_fs_count_call(m, "list");
    char **names = mem_zalloc((m->now.count + m->dir_count + 1) * sizeof *names);
    size_t count = 0;
    for (size_t i = 0; error == 0 && i < m->now.count + m->dir_count; i++) {
        const char *rest = below(path_at(m, i), path);
        if (rest == NULL) {
            continue;
        }
        names[count] = mem_printf("%.*s", (int)strcspn(rest, "/"), rest);
        size_t first = 0;
        while (strcmp(names[first], names[count]) != 0) {
            first++;
        }
        if (first == count) {
            count++;
        } else {
            free(names[count]);
        }
    }
    for (size_t i = 0; i < count; i++) {
        each(arg, names[i]);
        free(names[i]);
    }
    free(names);
    return error;
}

/* Makes the changes of a directory durable, and of those below it if `deep`. A rename becomes durable as a whole. */
static void settle(struct memory_fs *m, const char *dir, bool deep)
{
    size_t kept = 0;
    for (size_t from = 0, to = 0; from < m->change_count; from = to) {
        bool durable = false;
        do {
            durable |= strcmp(m->changes[to].dir, dir) == 0 || (deep && below(m->changes[to].dir, dir) != NULL);
        } while (++to < m->change_count && m->changes[to].tied);
        for (size_t i = from; i < to; i++) {
            if (durable) {
                memory_fs_set_name(&m->durable, m->changes[i].path, m->changes[i].inode);
                memory_fs_drop_change(&m->changes[i]);
            } else {
                m->changes[kept++] = m->changes[i];
            }
        }
    }
    m->change_count = kept;
}

/* The last change counts as one of the directory that holds `path`. */
static void attribute_change(struct memory_fs *m, const char *path)
{
    free(m->changes[m->change_count - 1].dir);
    m->changes[m->change_count - 1].dir = dir_of(path);
}

static int rename_dir(struct memory_fs *m, const char *from, const char *to)
{
    if (!has_content(m, from) && dir_number(m, from) == m->dir_count) {
        return -ENOENT;
    }
    if (has_content(m, to)) {
        return -ENOTEMPTY;
    }
    settle(m, from, true);
    bool tied = false;
    for (size_t i = m->now.count; i-- > 0;) {
        const struct name old = m->now.list[i];
        if (below(old.path, from) != NULL) {
            char *source = mem_strdup(old.path), *target = mem_printf("%s/%s", to, below(old.path, from));
            memory_fs_change(m, target, old.inode, tied);
            attribute_change(m, to);
            memory_fs_change(m, source, NULL, true);
            attribute_change(m, from);
            free(source);
            free(target);
            tied = true;
        }
    }
    for (size_t i = 0; i < m->dir_count; i++) {
        char *old = m->dirs[i];
        if (strcmp(old, from) == 0 || below(old, from) != NULL) {
            m->dirs[i] = mem_printf("%s%s", to, old + strlen(from));
            free(old);
        }
    }
    return 0;
}

static int m_rename(const struct wal_fs *fs, const char *from, const char *to)
{
    struct memory_fs *m = memory_fs_of(fs);
    int error = memory_fs_count_call(m, "rename");
    struct name *n = memory_fs_find(&m->now, from);
    if (error != 0 || n == NULL) {
        return error != 0 ? error : rename_dir(m, from, to);
    }
    struct inode *inode = n->inode;
    memory_fs_change(m, to, inode, false);
    memory_fs_change(m, from, NULL, true);
    return 0;
}

static int m_unlink(const struct wal_fs *fs, const char *path)
{
    struct memory_fs *m = memory_fs_of(fs);
    int error = memory_fs_count_call(m, "unlink");
    if (error != 0 || memory_fs_find(&m->now, path) == NULL) {
        return error != 0 ? error : -ENOENT;
    }
    memory_fs_change(m, path, NULL, false);
    return 0;
}

static int m_sync_dir(const struct wal_fs *fs, const char *path)
{
    struct memory_fs *m = memory_fs_of(fs);
    int error = memory_fs_count_call(m, "sync_dir");
    if (error == 0) {
        settle(m, path, false);
    }
    return error;
}

void memory_fs_dir_calls(struct wal_fs *fs)
{
    fs->make_dir = m_make_dir;
    fs->remove_dir = m_remove_dir;
    fs->list = m_list;
    fs->rename = m_rename;
    fs->unlink = m_unlink;
    fs->sync_dir = m_sync_dir;
}

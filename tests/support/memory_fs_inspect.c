/* Access to the in-memory file system from outside the program: reads, replaces and damages whole files. */
#include "base/check.h"
#include "tests/support/memory_fs_impl.h"
#include <stdlib.h>

void memory_fs_put(struct memory_fs *m, const char *path, struct bytes content)
{
    struct inode *inode = mem_zalloc(sizeof *inode);
    buffer_append(&inode->now, content.data, content.len);
    buffer_append(&inode->durable, content.data, content.len);
    memory_fs_set_name(&m->now, path, inode);
    memory_fs_set_name(&m->durable, path, inode);
}

struct memory_fs *memory_fs_copy(const struct memory_fs *m)
{
    struct memory_fs *copy = memory_fs_new();
    for (size_t i = 0; i < m->now.count; i++) {
        memory_fs_put(copy, m->now.list[i].path, buffer_bytes(&m->now.list[i].inode->now));
        memory_fs_find(&copy->now, m->now.list[i].path)->inode->modified_ms = m->now.list[i].inode->modified_ms;
    }
    return copy;
}

struct bytes memory_fs_get(struct memory_fs *m, const char *path)
{
    struct name *n = memory_fs_find(&m->now, path);
    return n == NULL ? (struct bytes){0}
                     : bytes_of(n->inode->now.len == 0 ? (uint8_t *)"" : n->inode->now.data, n->inode->now.len);
}

struct bytes memory_fs_get_durable(struct memory_fs *m, const char *path)
{
    const struct name *now = memory_fs_find(&m->now, path), *durable = memory_fs_find(&m->durable, path);
    return now == NULL || durable == NULL || now->inode != durable->inode ? (struct bytes){0}
                                                                          : buffer_bytes(&now->inode->durable);
}

static int compare(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

struct name_list {
    char **names;
    size_t count;
};

static void collect(void *arg, const char *name)
{
    struct name_list *l = arg;
    l->names = mem_realloc(l->names, (l->count + 1) * sizeof *l->names);
    l->names[l->count++] = mem_strdup(name);
}

char *memory_fs_names(struct memory_fs *m, const char *dir)
{
    struct name_list l = {0};
    struct buffer out = {0};
    bool quiet = m->quiet;
    m->quiet = true;
    m->vtable.list(&m->vtable, dir, collect, &l);
    m->quiet = quiet;
    if (l.count > 0) {
        qsort(l.names, l.count, sizeof *l.names, compare);
    }
    for (size_t i = 0; i < l.count; i++) {
        buffer_printf(&out, "%s%s", i == 0 ? "" : " ", l.names[i]);
        free(l.names[i]);
    }
    free(l.names);
    buffer_append(&out, "", 1);
    return (char *)out.data;
}

const char *memory_fs_path(const struct memory_fs *m, size_t number)
{
    return number < m->now.count ? m->now.list[number].path : NULL;
}

/* --- damage ------------------------------------------------------------------------------------------------------- */

static struct inode *damage(struct memory_fs *m, const char *path)
{
    const struct name *n = memory_fs_find(&m->now, path);
    CHECK(n != NULL, "%s", path);
    n->inode->damaged = true;
    return n->inode;
}

static void overwrite(struct buffer *content, size_t offset, struct bytes with)
{
    if (offset < content->len) {
        memmove(content->data + offset, with.data, with.len < content->len - offset ? with.len : content->len - offset);
    }
}

void memory_fs_overwrite(struct memory_fs *m, const char *path, size_t offset, struct bytes with)
{
    struct inode *inode = damage(m, path);
    overwrite(&inode->now, offset, with);
    overwrite(&inode->durable, offset, with);
}

void memory_fs_shorten(struct memory_fs *m, const char *path, size_t len)
{
    struct inode *inode = damage(m, path);
    inode->now.len = len < inode->now.len ? len : inode->now.len;
    inode->durable.len = len < inode->durable.len ? len : inode->durable.len;
}

void memory_fs_unreadable(struct memory_fs *m, const char *path, size_t offset, size_t len)
{
    struct inode *inode = damage(m, path);
    inode->bad_from = offset;
    inode->bad_to = offset + len;
}

void memory_fs_set_unreadable_errno(struct memory_fs *m, int negative_errno)
{
    m->unreadable_errno = negative_errno;
}

void memory_fs_lose(struct memory_fs *m, const char *path)
{
    char *own = mem_strdup(path); /* it may be a view of the name that goes */
    memory_fs_set_name(&m->now, own, NULL);
    memory_fs_set_name(&m->durable, own, NULL);
    for (size_t i = 0; i < m->change_count; i++) {
        if (strcmp(m->changes[i].path, own) == 0) {
            memory_fs_inode_unref(m->changes[i].inode);
            m->changes[i].inode = NULL;
        }
    }
    free(own);
}

bool memory_fs_damaged(const struct memory_fs *m, const char *path)
{
    const struct name *n = memory_fs_find(&m->now, path);
    return n != NULL && n->inode->damaged;
}

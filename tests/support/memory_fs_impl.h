/* The structures that the files of the in-memory file system share. */
#ifndef TESTS_SUPPORT_MEMORY_FS_IMPL_H
#define TESTS_SUPPORT_MEMORY_FS_IMPL_H

#include "tests/support/memory_fs.h"

struct inode {
    struct buffer now, durable;
    size_t dirty_from, dirty_to; /* they differ only inside of this range, and in length */
    size_t bad_from, bad_to;     /* reads of this range fail */
    int64_t modified_ms;
    bool damaged;
    bool locked;
    unsigned refs; /* names, pending operations, open files */
};

struct name {
    char *path;
    struct inode *inode;
};

struct names {
    struct name *list;
    size_t count;
};

/* A change of a directory that is not durable yet. */
struct change {
    char *dir, *path; /* path gets inode (NULL: is removed) */
    struct inode *inode;
    bool tied; /* happens together with the one before (the two halves of a rename) */
};

struct memory_fs {
    struct wal_fs vtable;
    struct names now, durable;
    char **dirs; /* from make_dir, durable at once; a path also implies its directories */
    size_t dir_count;
    struct change *changes;
    size_t change_count;
    uint64_t calls, fail_at;
    int fail_errno;
    int unreadable_errno; /* 0 stands for -EIO */
    bool fail_on;
    bool quiet;
    uint64_t allocation_limit; /* 0 = none */
    const char *failed;
    uint64_t space;
    int64_t (*wall_ms)(const void *arg);
    const void *wall_arg;
    unsigned life; /* files opened in an earlier one are dead */
};

/* memory_fs.c */
struct memory_fs *memory_fs_of(const struct wal_fs *fs);
int memory_fs_count_call(struct memory_fs *m, const char *what); /* 0, or the error that the call fails with */
struct inode *memory_fs_inode_ref(struct inode *inode);
void memory_fs_inode_unref(struct inode *inode);

/* memory_fs_dirs.c */
void memory_fs_dir_calls(struct wal_fs *fs);
void memory_fs_change(struct memory_fs *m, const char *path, struct inode *inode, bool tied);
void memory_fs_drop_change(struct change *c);
struct name *memory_fs_find(const struct names *names, const char *path);            /* NULL if absent */
void memory_fs_set_name(struct names *names, const char *path, struct inode *inode); /* NULL removes the name */

#endif

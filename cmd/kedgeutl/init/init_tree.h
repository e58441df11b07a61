/* The files that one run writes. They are collected in memory first, so that an error leaves the directory as it was.
 * Paths are relative to the tree's root, and texts live in its arena. */
#ifndef CMD_KEDGEUTL_INIT_INIT_TREE_H
#define CMD_KEDGEUTL_INIT_INIT_TREE_H

#include "base/arena.h"
#include <sys/types.h>

#define INIT_GENERATED ".generated"

enum { INIT_PUBLIC = 0644, INIT_SECRET = 0600 };

struct init_file {
    struct init_file *next;
    const char *path;
    const char *text; /* NULL: a directory to set aside */
    struct bytes old; /* what the file has now; data is NULL if it does not exist */
    mode_t mode;
    const char *memory_path; /* see init_tree_path */
};

struct init_tree {
    struct arena *arena;
    const char *root;        /* NULL for a directory that does not exist yet */
    struct init_file *files; /* those that change, in the order in which they are put in place */
    const char *error;       /* the first one; such a tree is never written */
    const char *previous;    /* after init_tree_replace: where the old files are, or NULL */
};

void init_tree_fail(struct init_tree *tree, const char *error); /* NULL is no error */

/* The file as it will be, with a NUL after it; NULL if it is missing. Any other failure is the tree's error. */
const char *init_tree_read(struct init_tree *tree, const char *directory, const char *name);
struct bytes init_tree_read_bytes(struct init_tree *tree, const char *directory, const char *name);
/* A path at which this process can open the file as it will be. A file that changes is kept in memory for that. */
const char *init_tree_path(struct init_tree *tree, const char *directory, const char *name);
/* The subdirectories on disk whose names start with `prefix`: sorted, and followed by NULL. */
const char **init_tree_list(struct init_tree *tree, const char *directory, const char *prefix);
/* The regular files on disk, at any depth, whose names match the shell pattern; followed by NULL. It follows no link,
 * and skips .git and what it cannot read. */
const char **init_tree_find(struct init_tree *tree, const char *pattern);
/* The highest N among those that are named `prefix`N; 0 if there is none. */
unsigned long init_tree_highest_number(struct init_tree *tree, const char *directory, const char *prefix);

void init_tree_add(struct init_tree *tree, const char *directory, const char *name, mode_t mode, const char *text);
void init_tree_set_aside(struct init_tree *tree, const char *directory);
bool init_tree_changes(struct init_tree *tree, const char *directory, const char *name);
/* Whether the file is on disk, and will be replaced or set aside with its directory. */
bool init_tree_replaces(struct init_tree *tree, const char *directory, const char *name);
/* The record of what init generated for a file that people may edit. */
const char *init_tree_original(struct init_tree *tree, const char *directory, const char *name);
void init_tree_add_original(struct init_tree *tree, const char *directory, const char *name, const char *text);

/* --- init_tree_write.c: each returns NULL or an error ------------------------------------------------------------- */

/* Waits until no other run uses the root. The lock lasts as long as the process. */
const char *init_tree_lock(const struct init_tree *tree);

/* Writes the tree durably to `path`, which must be an empty directory or not exist, and must not end with a slash.
 * Directories get mode 0700. */
const char *init_tree_write(const struct init_tree *tree, const char *path);

/* Changes the locked root. All files are written before the first is renamed into place, so a full disk changes nothing.
 * The old ones are saved in previous/N first. A new directory appears with all of its files. */
const char *init_tree_replace(struct init_tree *tree);

#endif

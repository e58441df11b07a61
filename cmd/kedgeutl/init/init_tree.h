/* A directory tree that is collected in memory and then written completely or not at all. */
#ifndef CMD_KEDGEUTL_INIT_INIT_TREE_H
#define CMD_KEDGEUTL_INIT_INIT_TREE_H

#include "base/arena.h"
#include <sys/types.h>

enum { INIT_PUBLIC = 0644, INIT_SECRET = 0600 };

struct init_tree {
    struct arena *arena;
    struct init_file *files;
};

/* Adds the file `directory`/`name`, relative to the tree's root. The text must live as long as the arena. */
void init_tree_add(struct init_tree *tree, const char *directory, const char *name, mode_t mode, const char *text);

/* Writes the tree durably to `path`, which must be an empty directory or not exist, and must not end with a slash.
 * Directories get mode 0700. Returns NULL, or an error in the arena. */
const char *init_tree_write(const struct init_tree *tree, const char *path);

/* Replaces the tree's files under `path`, whose directories must exist. All of them are written before the first is
 * renamed into place, so a full disk changes nothing. Returns NULL, or an error in the arena. */
const char *init_tree_replace(const struct init_tree *tree, const char *path);

/* The highest N among the entries of `root` that are named `prefix`N; 0 if there is none. */
unsigned long init_tree_highest_number(const char *root, const char *prefix);

#endif

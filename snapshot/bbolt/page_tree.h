/* Builds the pages of one bbolt B+tree, bottom-up, from records in key order. It holds one open page per level.
 * Pages go to the sink as they fill up, so a branch page follows its children. */
#ifndef SNAPSHOT_BBOLT_PAGE_TREE_H
#define SNAPSHOT_BBOLT_PAGE_TREE_H

#include "snapshot/bbolt/page.h"

enum { PAGE_TREE_LEVELS = 40 }; /* enough for 2^39 leaves, because a branch has at least two children */

/* Receives the finished pages. */
struct page_tree_sink {
    uint64_t next_page; /* the ID of the next page */
    /* Appends bytes to the file. NULL: pages are only counted. */
    void (*put)(struct page_tree_sink *sink, const void *data, size_t len);
};

struct page_tree_level;

struct page_tree {
    struct page_tree_sink *sink;
    struct page_tree_level *levels[PAGE_TREE_LEVELS]; /* kept for the next tree */
    unsigned height;                                  /* levels in use */
};

/* Starts a new tree, reusing the memory of any previous one. Zero the struct before the first call. */
void page_tree_begin(struct page_tree *tree, struct page_tree_sink *sink);
/* Adds a record. Its key has 1 to PAGE_KEY_MAX bytes, and must be greater than the previous key. */
void page_tree_add(struct page_tree *tree, struct bytes key, struct bytes value, bool bucket);
/* Writes the remaining open pages, and returns the root page. */
uint64_t page_tree_end(struct page_tree *tree);
void page_tree_free(struct page_tree *tree);

#endif

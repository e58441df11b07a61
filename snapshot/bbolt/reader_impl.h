/* State and helpers shared by the files of the bbolt reader. */
#ifndef SNAPSHOT_BBOLT_READER_IMPL_H
#define SNAPSHOT_BBOLT_READER_IMPL_H

#include "snapshot/bbolt/checksum.h"
#include "snapshot/bbolt/reader.h"
#include <openssl/evp.h>

enum {
    READER_DEPTH = 64, /* limit on branch levels; no real file needs more than a third of it */
    READER_WINDOW = 1 << 20,
    READER_WINDOW_LEAST = 16 << 10,
};

/* A branch on the way from the root to the leaf that is being read, with a copy of its page. */
struct reader_branch {
    uint64_t offset;
    struct buffer page;
    unsigned count, next; /* next: the child to visit next */
    size_t data_end;      /* where the checked elements' data ends, to detect overlaps */
};

/* The leaf that is being read: a page, or an inline bucket. */
struct reader_leaf {
    uint64_t offset; /* of its first byte in the file */
    struct bytes page;
    unsigned count, next;
    size_t data_end;
};

/* A cursor over one tree. */
struct reader_tree {
    struct reader_branch branches[READER_DEPTH];
    unsigned depth;
    struct reader_leaf leaf;
    bool keeps;              /* copy each leaf, because other pages are read while it is in use */
    struct buffer leaf_page; /* that copy */
    struct buffer last;      /* the previous key */
    bool has_last;
};

enum reader_phase {
    READER_OPEN,
    READER_CHECKSUM,
    READER_FREELIST,
    READER_ROOT,
    READER_BUCKET,
    READER_END,
    READER_OVER
};

struct snapshot_reader {
    struct snapshot_source *source;
    bool verify, has_checksum, no_database;
    enum reader_phase phase;
    uint64_t snapshot_bytes; /* the file without the checksum */
    struct page_meta meta;
    uint8_t *reached, *freed; /* a bit for each page */
    EVP_MD_CTX *digest;
    uint64_t digested, progress;
    bool in_parallel, shared;           /* from snapshot_reader_verify_in_parallel */
    struct snapshot_checksum *checksum; /* the thread that replaces `digest`, while it runs */

    uint64_t window_offset;
    struct buffer window;

    struct reader_tree root, bucket;
    char reason[700];
    char checksum_mismatch[SNAPSHOT_CHECKSUM_TEXT]; /* "" unless the trailing SHA-256 is wrong */
};

/* Sets the reason and returns ERR_CORRUPT_DATA. */
int reader_refuse(struct snapshot_reader *r, uint64_t offset, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Buffers len bytes at offset, which must be within the file. They are valid until the next call. 0 or ERR_IO. */
int reader_fetch(struct snapshot_reader *r, uint64_t offset, size_t len, struct bytes *out);

/* --- reader_open.c: before the trees ------------------------------------------------------------------------------ */
int reader_open(struct snapshot_reader *r);
int reader_checksum_step(struct snapshot_reader *r); /* SNAPSHOT_MORE, SNAPSHOT_DONE or an error */
int reader_freelist(struct snapshot_reader *r);
int reader_pages_accounted(struct snapshot_reader *r); /* checks that each page is either in use or free */
/* Marks a page and its overflow as visited, and checks its header: right ID, below the high water mark, not seen
 * before. */
int reader_page_head(struct snapshot_reader *r, uint64_t id, struct page_head *head, size_t *len);

/* --- reader_tree.c ------------------------------------------------------------------------------------------------ */
int reader_tree_open(struct snapshot_reader *r, struct reader_tree *tree, uint64_t root);
/* Opens a tree that consists of one leaf page, which is at `offset` in the file. */
int reader_tree_open_leaf(struct snapshot_reader *r, struct reader_tree *tree, struct bytes page, uint64_t offset);
/* Opens an inline bucket. `contents` is its leaf page, which is at `offset` in the file. */
int reader_tree_open_inline(struct snapshot_reader *r, struct reader_tree *tree, struct bytes contents,
                            uint64_t offset);
/* Returns 1 with the next record, 0 at the end, or an error. *offset is the value's position in the file. */
int reader_tree_next(struct snapshot_reader *r, struct reader_tree *tree, struct bytes *key, struct bytes *value,
                     bool *is_bucket, uint64_t *offset);
void reader_tree_close(struct reader_tree *tree);

/* Copies a branch page, which is at this offset in the file, and checks its elements. */
int reader_branch_open(struct snapshot_reader *r, struct reader_branch *b, struct bytes page, uint64_t offset);
struct bytes reader_branch_key(const struct reader_branch *b, unsigned i);
uint64_t reader_branch_child(const struct reader_branch *b, unsigned i);

#endif

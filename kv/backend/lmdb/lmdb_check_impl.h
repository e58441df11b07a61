/* Shared by lmdb_check.c (meta pages, the whole file) and lmdb_check_tree.c (pages, nodes, trees). The offsets below
 * are those of LMDB 0.9 on a 64-bit machine, in native byte order. A "record" here is LMDB's description of a tree.
 *
 * page:   0 number u64, 8 pad u16, 10 flags u16, 12 lower u16, 14 upper u16, 16 slots: u16 offsets of nodes.
 *         An overflow run has its count of pages, u32, at 12, and data from 16 on.
 * node:   0 lo u16, 2 hi u16, 4 flags u16, 6 key length u16, 8 key, then data. In a branch lo, hi and flags together
 *         are the child's page number; in a leaf lo and hi are the data's length.
 * record: 0 pad u32, 4 flags u16, 6 depth u16, 8 branch pages u64, 16 leaf pages, 24 overflow pages, 32 count, 40 root.
 * meta:   16 magic u32, 20 version u32, 24 address u64, 32 map size u64, 40 record of the free list (its pad is the
 *         page size), 88 record of the main tree, 136 last page u64, 144 transaction u64. */
#ifndef KV_BACKEND_LMDB_LMDB_CHECK_IMPL_H
#define KV_BACKEND_LMDB_LMDB_CHECK_IMPL_H

#include "kv/backend/lmdb/lmdb_check.h"
#include "kv/backend/lmdb/lmdb_file.h"

enum {
    HEAD = 16,
    NODE = 8,
    RECORD = 48,
    DEPTH_MOST = 32,
    KEY_MOST = 511,
    TABLES_MOST = 64,

    P_BRANCH = 1,
    P_LEAF = 2,
    P_OVERFLOW = 4,
    P_META = 8,
    N_BIG = 1,
    N_TABLE = 2,
    RECORD_INTEGERKEY = 8,
    ENV_NOSUBDIR = 0x4000, /* stored in the flags of the free list's record */
};

#define NO_PAGE UINT64_MAX

/* A tree as its record describes it. */
struct record {
    uint64_t offset; /* of the record in the file */
    uint16_t flags, depth;
    uint64_t branches, leaves, overflows, rows, root;
};

struct meta {
    uint64_t offset;
    uint64_t last_page, txn;
    struct record free, main;
};

enum tree_kind { TREE_FREE, TREE_MAIN, TREE_TABLE };

/* A tree being walked, with the counts seen so far. */
struct tree {
    enum tree_kind kind;
    unsigned table;
    struct record record;
    bool without_leaves;
    struct lmdb_check_cursor *cursor; /* records up to its key are skipped; NULL = the tree is walked whole */
    struct bytes stopped_at;          /* the last key of a slice that is full; otherwise empty */
    uint64_t branches, leaves, overflows, rows;
    struct bytes least; /* the next key must be greater, or may be equal if this is a branch key */
    bool least_is_branch, least_known;
};

struct step {
    const uint8_t *page;
    unsigned next, count;
};

struct walk {
    struct bytes contents;
    const struct lmdb_check_tables *tables;
    struct lmdb_check *out;
    struct lmdb_check_slice *slice; /* NULL = the whole file is readable */
    unsigned without;               /* 1 + the table whose leaves are skipped; 0 = none */
    uint32_t page_bytes;
    uint64_t file_pages, last_page, seen;
    uint64_t *seen_bits;
    struct meta meta;
    unsigned table_count;
    unsigned table_numbers[TABLES_MOST];
    struct record table_records[TABLES_MOST];
};

/* A node whose bounds were checked against its page. */
struct node {
    const uint8_t *at;
    unsigned flags;
    uint64_t child; /* of a branch node */
    struct bytes key;
    struct bytes data; /* of a leaf node: in the leaf, or in its overflow pages once those are checked */
    uint32_t data_len;
};

static inline uint16_t u16(const uint8_t *p)
{
    uint16_t v;
    memcpy(&v, p, sizeof v);
    return v;
}

static inline uint32_t u32(const uint8_t *p)
{
    uint32_t v;
    memcpy(&v, p, sizeof v);
    return v;
}

static inline uint64_t u64(const uint8_t *p)
{
    uint64_t v;
    memcpy(&v, p, sizeof v);
    return v;
}

static inline struct record walk_record(const struct walk *w, const uint8_t *p)
{
    return (struct record){.offset = (uint64_t)(p - w->contents.data),
                           .flags = u16(p + 4),
                           .depth = u16(p + 6),
                           .branches = u64(p + 8),
                           .leaves = u64(p + 16),
                           .overflows = u64(p + 24),
                           .rows = u64(p + 32),
                           .root = u64(p + 40)};
}

static inline const uint8_t *walk_page(const struct walk *w, uint64_t number)
{
    return w->contents.data + number * w->page_bytes;
}

/* Records corruption of this class at `at` (an address in the file's bytes, or NULL). Returns ERR_CORRUPT_DATA. */
__attribute__((cold, format(printf, 4, 5))) int walk_refuse(struct walk *w, enum lmdb_check_class class, const void *at,
                                                            const char *format, ...);

/* Checks the header of a branch or leaf page, which must be within the file. *count gets its number of nodes. */
int walk_page_head(struct walk *w, uint64_t number, unsigned flags, unsigned *count);

/* Checks and parses the node in one slot of such a page. Adds the node's size to *used. */
int walk_node(struct walk *w, const uint8_t *page, unsigned slot, bool leaf, struct node *n, unsigned *used);

/* Checks that the nodes, which take `used` bytes, exactly fill the page from `upper` to its end. */
int walk_page_full(struct walk *w, const uint8_t *page, unsigned used);

/* Walks a tree: marks its pages as used, and checks its leaves and its counts. */
int walk_tree(struct walk *w, struct tree *t);

#endif

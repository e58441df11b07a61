/* The function table that an implementation of kv/backend/backend.h provides. Other code calls kv/backend/backend.h. */
#ifndef KV_BACKEND_BACKEND_IMPL_H
#define KV_BACKEND_BACKEND_IMPL_H

#include "kv/backend/backend.h"

struct backend_driver {
    int (*commit)(struct backend *b, const struct backend_batch *batch);
    int (*read_begin)(struct backend *b, struct backend_read **out);
    void (*read_end)(struct backend_read *r);
    int (*get)(struct backend_read *r, enum backend_table table, struct bytes key, struct bytes *value);
    int (*missing)(struct backend *b, enum backend_table table); /* reports it; returns ERR_CORRUPT_DATA */
    int (*try_get)(struct backend_read *r, struct bytes key, struct bytes *value);
    int (*try_scan)(struct backend_read *r, struct bytes from,
                    bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg);
    void (*fetch)(struct backend_read *r, const struct bytes *keys, size_t count);
    int (*scan)(struct backend_read *r, enum backend_table table, struct bytes from,
                bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg);
    int (*scan_lengths)(struct backend_read *r, enum backend_table table, struct bytes from,
                        bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg);
    int (*check)(struct backend *b, const struct backend_rows *rows);
    uint64_t (*count)(struct backend_read *r, enum backend_table table);
    struct backend_stats (*stats)(const struct backend *b);
    int (*repack)(struct backend *b, size_t budget_bytes, struct buffer *cursor);
    char *(*fault)(const struct backend *b);
    void (*close)(struct backend *b);
};

/* First member of an implementation's own struct. */
struct backend {
    const struct backend_driver *driver;
    atomic_int views; /* open views; at most BACKEND_VIEWS */
    atomic_int reads; /* open reads, including views; must be 0 at the close */
};

struct backend_read {
    struct backend *backend;
    bool view;
    bool may_fail;                   /* set by backend_read_may_fail */
    struct backend_overlay *overlay; /* only in a view; NULL = none */
};

enum { BACKEND_VIEWS = 2 };

/* The two records of table `meta` that a commit writes itself (backend.md "meta"). */
#define BACKEND_CONSISTENT_INDEX "consistent_index"
#define BACKEND_TERM "term"

#endif

/* The terms of a log's entries, stored as runs: a million entries in three terms take three runs. The caller tracks
 * which indexes are valid. */
#ifndef RAFT_TERMS_H
#define RAFT_TERMS_H

#include <stddef.h>
#include <stdint.h>

struct terms_run {
    uint64_t index, term; /* entries from index on, up to the next run, have this term */
};

/* A zeroed struct is empty and valid. */
struct terms {
    struct terms_run *runs;
    size_t count, capacity;
};

void terms_add(struct terms *t, uint64_t index, uint64_t term); /* index must exceed all earlier ones */
void terms_cut(struct terms *t, uint64_t index);                /* forgets index and all later ones */
void terms_drop(struct terms *t, uint64_t index);               /* forgets the indexes before this one */
uint64_t terms_at(const struct terms *t, uint64_t index);       /* index must have been added; 0 if t is empty */
uint64_t terms_begin(const struct terms *t, uint64_t index);    /* the first index of the run that contains index */
void terms_free(struct terms *t);                               /* leaves it empty */

#endif

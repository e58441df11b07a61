/* The oracle. An incarnation is one history of a cluster as the simulator knows it, whatever lineage its members believe in.
 * Its states come from a model of a few keys, which is fed with the entries that its members apply. */
#ifndef CHAOS_RECOVERY_HISTORY_H
#define CHAOS_RECOVERY_HISTORY_H

#include "kv/backend/backend.h"
#include "raft/types.h"

enum { HISTORY_KEYS = 12, HISTORY_LINEAGES = 32, HISTORY_PREFIXES = 3 };

/* Key i is the letter 'a' + i. Zeroed = it does not exist. */
struct content {
    struct {
        int64_t value, create_revision, mod_revision, version;
    } keys[HISTORY_KEYS];
};

struct state {
    int64_t revision;
    struct content content;
    uint64_t index;   /* of the entry that made it; 0 = it came with a restore */
    uint64_t time_ms; /* when a member first applied that entry */
    uint64_t sent_ms; /* when its client sent it */
};

/* What an incarnation has written to one prefix of the bucket. */
struct archive_end {
    uint64_t index;
    uint64_t lineage; /* of the last backup; 0 = there is none */
};

enum birth { BIRTH_BOOTSTRAP, BIRTH_RESTORE, BIRTH_FORCE_NEW, BIRTH_COPY };

struct incarnation {
    unsigned number;
    enum birth birth;
    struct incarnation *parent;
    struct state *states; /* ascending; the first `inherited` are its ancestors' */
    size_t count, inherited;
    uint64_t applied; /* the last entry that the model has seen */
    int64_t acknowledged;
    uint64_t lineages[HISTORY_LINEAGES]; /* that its members have had while they served */
    size_t lineage_count;

    struct archive_end archives[HISTORY_PREFIXES];
    bool shares_lineage; /* with a copy of its data directories, or with their original */

    uint64_t cluster_id;
    bool is_drill, lost_members;
    bool replaces_parent; /* on the parent's machines, and knowing the parent's lineage */
    struct incarnation *older;
};

struct oracle {
    struct incarnation *newest;
};

/* With the first `count` states of the parent; without a parent it is empty. */
struct incarnation *history_begin(struct oracle *h, enum birth birth, struct incarnation *parent, size_t count);
/* It continues the parent's log after this entry. */
struct incarnation *history_fork(struct oracle *h, enum birth birth, struct incarnation *parent, uint64_t index);
void history_free(struct oracle *h);

void history_apply(struct incarnation *i, const struct raft_entry *entry, uint64_t now_ms);
void history_bump(struct incarnation *i, int64_t revision, uint64_t now_ms);
void history_note_lineage(struct incarnation *i, uint64_t lineage);

static inline const struct state *history_last(const struct incarnation *i)
{
    return &i->states[i->count - 1];
}
const struct state *history_at(const struct incarnation *i, int64_t revision); /* may be NULL */
bool history_has(const struct incarnation *i, const struct state *state);
bool history_had_lineage(const struct incarnation *i, uint64_t lineage);

/* The keys that exist in a store. */
struct content history_read_backend(struct backend *backend);

#endif

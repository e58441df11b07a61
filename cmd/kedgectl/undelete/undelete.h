/* undelete has three steps. It finds the deleted keys and their values, in the server's history (undelete_history.c) or in
 * a backup (undelete_backup.c). It writes them back (undelete_write.c). It reports what happened (undelete.c).
 *
 * All values are read before the first write, so a compaction cannot leave the job half done. Functions that return int
 * return CLI_OK, or print an error and return an exit status. */
#ifndef CMD_KEDGECTL_UNDELETE_UNDELETE_H
#define CMD_KEDGECTL_UNDELETE_UNDELETE_H

#include "cmd/common/session.h"
#include "snapshot/backup/backup_plan.h"

enum undelete_state {
    UNDELETE_MISSING,   /* still to be restored */
    UNDELETE_UNTOUCHED, /* it was never deleted */
    UNDELETE_EXISTS,    /* it was deleted and has been created again */
    UNDELETE_RESTORED,
    UNDELETE_TOO_LARGE, /* the server refuses a transaction with this key alone */
};

struct undelete_key {
    struct bytes key, value;
    int64_t created; /* its create revision before the deletion; 0 = not known */
    int64_t lease;
    bool lease_lost;
    enum undelete_state state;
};

/* A zeroed struct is an empty list. Sort it by key before use. */
struct undelete_keys {
    struct undelete_key *items;
    size_t count, capacity;
};

struct undelete {
    struct session session;
    struct arena *arena;            /* the call's; holds keys and values */
    struct bytes start, end;        /* the range, as in a RangeRequest */
    const char *range;              /* for messages: "config/a", or "prefix config/" */
    struct backup_restore_goal aim; /* --revision or --at; zero = the latest deletion */
    const char *from;               /* "" = the server's history */
    uint64_t from_lineage;          /* of the first backup that was read; 0 = not known */
    uint64_t progress_ns;           /* when progress was last printed */

    struct undelete_keys keys;
    int64_t revision;            /* the values are those of this revision */
    int64_t deleted_at;          /* the revision of the deletion; 0 = not known, or several */
    int64_t earlier_deletion;    /* the deletion before that one; 0 = none was seen */
    int64_t gap_first, gap_last; /* the search skipped some revisions in this range; 0 = none */
    bool interrupted;            /* a signal stopped undelete_write */
    bool printed_objects;
};

static inline bool undelete_has_aim(const struct undelete *u)
{
    return u->aim.revision != 0 || u->aim.time_s != 0;
}

/* --- undelete_keys.c ---------------------------------------------------------------------------------------------- */

void undelete_add(struct undelete_keys *keys, struct undelete_key key);
void undelete_sort(struct undelete_keys *keys);
/* NULL if the list does not have the key. */
const struct undelete_key *undelete_find(const struct undelete_keys *keys, struct bytes key);
size_t undelete_count(const struct undelete_keys *keys, enum undelete_state state);
/* The smallest key that is greater than this one. */
struct bytes undelete_successor(struct arena *arena, struct bytes key);

/* Prints a line on standard error, at most once every two seconds. */
void undelete_progress(struct undelete *u, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Records that the search for a deletion skipped these revisions. The range may be empty. */
void undelete_add_gap(struct undelete *u, int64_t first, int64_t last);
/* If there was a gap, warns that it may hide a later deletion. */
void undelete_warn_of_gaps(const struct undelete *u);
/* "searched revisions …", for a search that found nothing. */
const char *undelete_searched(const struct undelete *u, int64_t first, int64_t last);

/* Reports that the server has compacted this revision, and suggests --from. */
int undelete_fail_compacted(const struct undelete *u, int64_t revision);
int undelete_current_revision(struct undelete *u, int64_t *out);
/* Adds the keys that the range had at u->revision to u->keys, without their values. */
int undelete_list(struct undelete *u);
/* Marks the keys that exist now as UNDELETE_UNTOUCHED or UNDELETE_EXISTS. */
int undelete_mark_existing(struct undelete *u, struct undelete_keys *keys);
/* Reads the values and leases that the missing keys had at u->revision. */
int undelete_load_values(struct undelete *u);

/* --- the steps ---------------------------------------------------------------------------------------------------- */

/* Sets u->revision from the server's history: to u->aim, or else to the revision before the range's latest deletion. */
int undelete_find_revision(struct undelete *u);
/* Visits the range's deletions from revision `start` to `end`, oldest first, as far as the server still has their values.
 * The key is valid during the call. Sets *compacted if a compaction has removed `start`. */
typedef void undelete_deletion_visitor(void *arg, struct bytes key, int64_t revision);
int undelete_visit_deletions(struct undelete *u, int64_t start, int64_t end, undelete_deletion_visitor *visit,
                             void *arg, int64_t *compacted);
/* Fails if the server's history has another latest deletion than a backup that ends at revision `end`, and may warn if it
 * has none. A NULL filter accepts all keys of the range. */
typedef bool undelete_key_filter(const void *arg, struct bytes key);
int undelete_check_is_latest(struct undelete *u, int64_t deletion, int64_t end, undelete_key_filter *filter,
                             const void *arg);
/* Fails if the server's history shows that a missing key was last deleted with another value than u->keys has. */
int undelete_check_values_are_latest(struct undelete *u);
/* Both set u->keys and the revisions. */
int undelete_find_in_history(struct undelete *u);
int undelete_find_in_backup(struct undelete *u);
struct restore_point;
/* restore_point_reach for --from. */
int undelete_reach(struct undelete *u, struct restore_point *past);
/* Warns unless --from is known to be the server's own past. Call it if the server cannot confirm a deletion. */
void undelete_warn_of_other_lineage(struct undelete *u, bool is_ahead_of_server);
/* The last revision before a state's compaction that an older backup and its WAL archive reach; 0 = there is none. */
int64_t undelete_older_revision(const struct undelete *u, const struct restore_point *past, int64_t compacted);
/* Reads the newest state from before a compaction. `read` sets *is_complete unless that revision is compacted. */
typedef int undelete_state_reader(void *arg, int64_t revision, bool *is_complete);
int undelete_step_back(struct undelete *u, int64_t compacted, int64_t older_revision, undelete_state_reader *read,
                       void *arg);
/* The search for a deletion stays in one lineage. Returns "", or a sentence that names the parent, with a leading period. */
const char *undelete_parent_hint(const struct undelete *u, const struct restore_point *past);
/* Each step back restores a backup. Without a limit, a misspelled name would go through all of them. */
enum { UNDELETE_MAX_STEPS_BACK = 24 };

/* Sets lease_lost of the missing keys. */
int undelete_check_leases(struct undelete *u);
/* Restores the missing keys. Returns NULL, or the reason why it stopped early. */
const char *undelete_write(struct undelete *u);

#endif

/* A lineage is one unbroken history of a cluster. Cluster ids, terms and revisions all repeat after a restore, so backups
 * and WAL segments are filed under a lineage's random id instead.
 *
 * The members agree on the id through the log, in an extra field of the entry that publishes a member's attributes. A
 * member that knows no lineage proposes one, and the first proposal wins. A member can miss that entry, because it ran an
 * older release or received a Raft snapshot. It then proposes a lineage too; the others see that and publish theirs, which
 * wins because it is older. The backend keeps the lineage in the table `kedge`, which no hash and no snapshot includes.
 *
 * Members of one log can therefore hold different lineage IDs for a while, and must not refuse each other for that. They
 * compare the history ID instead (core/fence.h): a lineage ID that is "settled", because no member can have another one.
 *   - The first lineage of a cluster that has never served is settled, and so is that of a forced new cluster.
 *   - A lineage is settled once every current member has published it without a history. Clusters that come from etcd
 *     or from an older release get their history this way.
 *   - Any other lineage keeps the history that the database has.
 *   - The database adopts a history that a member publishes.
 * These rules also replace a history that the database has. A new member may replay the log from its first entry, and
 * must end with the history that the cluster has now, even if the cluster has since forgotten an earlier one. */
#ifndef KV_CLUSTER_LINEAGE_H
#define KV_CLUSTER_LINEAGE_H

#include "base/arena.h"
#include "kv/backend/backend.h"
#include "kv/lineage.pb-c.h"

/* These numbers are stored, and must not change. */
enum kv_lineage_origin {
    KV_LINEAGE_LEGACY = 0,    /* backups of a release without lineages */
    KV_LINEAGE_BOOTSTRAP = 1, /* a new, empty cluster */
    KV_LINEAGE_RESTORE = 2,
    KV_LINEAGE_FORCE_NEW = 3, /* --force-new-cluster */
    KV_LINEAGE_UPGRADE = 4,   /* a running cluster that had no lineage; its parent is its cluster id */
    KV_LINEAGE_DIVERGED = 5,  /* a copy of its parent's data directory, made at an unknown revision */
    KV_LINEAGE_ORIGINS
};

#define KV_FINGERPRINT_EMPTY UINT64_C(1)

struct kv_lineage {
    uint64_t id; /* 0 = not known yet; a restore has set origin, parent, fork_revision and fingerprint already */
    enum kv_lineage_origin origin;
    uint64_t parent;       /* 0 = none, or unknown */
    int64_t fork_revision; /* the last revision that it shares with its parent; 0 = unknown */
    int64_t start_s;       /* by the clock of the member that proposed it */
    /* Identifies the data that the cluster started from: KV_FINGERPRINT_EMPTY, a restore's value, or 0 = unknown. */
    uint64_t fingerprint;
    uint64_t index;       /* of the entry that started it; 0 in a proposal */
    uint64_t epoch;       /* equals `index` if it replaced another lineage in the same log, else 0 */
    uint64_t history;     /* 0 = not settled yet */
    uint64_t forced_from; /* the history that --force-new-cluster replaced; 0 = none, or unknown */
};

struct kv;

const struct kv_lineage *kv_lineage(const struct kv *kv);
/* True if some member published another lineage that loses against this one, and no member has corrected that yet. */
bool kv_lineage_disputed(const struct kv *kv);
/* True if some member may not know the history, and no member has published it since. */
bool kv_history_wanted(const struct kv *kv);
/* Whether no member has published client URLs. */
bool kv_has_never_served(const struct kv *kv);
/* The history ID that a member should use, given this database and the ID `known` that it has so far (0 = none). The
 * database counts only if it lists the member. It replaces a known history only with one that was forced from it. */
uint64_t kv_history_of(const struct kv *kv, uint64_t known, uint64_t member_id);

Kedgepb__Lineage kv_lineage_message(const struct kv_lineage *lineage);
struct backend_op kv_lineage_row(const struct kv_lineage *lineage, struct arena *arena);
/* Reads that record, and leaves *out unchanged if there is none. 0 or ERR_CORRUPT_DATA. */
int kv_lineage_read(struct backend_read *read, struct kv_lineage *out);

const char *kv_lineage_origin_name(enum kv_lineage_origin origin); /* such as "force-new-cluster" */

/* A bit of a recovery's source (raft/wal/takeover_file.h): it ran on a member that had met another history, so the
 * operator has chosen a side. */
#define TAKEOVER_SOURCE_OVERRULES UINT64_C(1)

#endif

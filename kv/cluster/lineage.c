/* Stores the cluster's lineage, decides between competing proposals for it, and settles the history. */
#include "kv/cluster/lineage.h"

#include "base/pb/pb.h"
#include "kv/kv_impl.h"

static const char row_name[] = "lineage";

const char *kv_lineage_origin_name(enum kv_lineage_origin origin)
{
    static const char *const names[KV_LINEAGE_ORIGINS] = {"legacy",  "bootstrap", "restore", "force-new-cluster",
                                                          "upgrade", "diverged"};
    return origin < KV_LINEAGE_ORIGINS ? names[origin] : "unknown";
}

const struct kv_lineage *kv_lineage(const struct kv *kv)
{
    return &kv->lineage;
}

bool kv_lineage_disputed(const struct kv *kv)
{
    return kv->lineage_disputed;
}

bool kv_history_wanted(const struct kv *kv)
{
    return kv->history_wanted;
}

uint64_t kv_history_of(const struct kv *kv, uint64_t known, uint64_t member_id)
{
    const struct kv_lineage *stored = &kv->lineage;
    bool counts = stored->history != 0 && kv_member(kv, member_id) != NULL;
    return counts && (known == 0 || known == stored->forced_from) ? stored->history : known;
}

/* --- encoding ----------------------------------------------------------------------------------------------------- */

Kedgepb__Lineage kv_lineage_message(const struct kv_lineage *lineage)
{
    Kedgepb__Lineage message = KEDGEPB__LINEAGE__INIT;
    message.id = lineage->id;
    message.origin = lineage->origin;
    message.parent = lineage->parent;
    message.fork_revision = lineage->fork_revision;
    message.start = lineage->start_s;
    message.fingerprint = lineage->fingerprint;
    message.index = lineage->index;
    message.epoch = lineage->epoch;
    message.history = lineage->history;
    message.forced_from = lineage->forced_from;
    return message;
}

static struct kv_lineage from_message(const Kedgepb__Lineage *message)
{
    return (struct kv_lineage){.id = message->id,
                               .origin = (enum kv_lineage_origin)message->origin,
                               .parent = message->parent,
                               .fork_revision = message->fork_revision,
                               .start_s = message->start,
                               .fingerprint = message->fingerprint,
                               .index = message->index,
                               .epoch = message->epoch,
                               .history = message->history,
                               .forced_from = message->forced_from};
}

/* Older releases store and publish no history, but these origins imply one. */
static void settle_by_origin(struct kv_lineage *lineage)
{
    if (lineage->history == 0 && lineage->origin == KV_LINEAGE_BOOTSTRAP) {
        lineage->history = lineage->id;
    } else if (lineage->history == 0 && lineage->origin == KV_LINEAGE_FORCE_NEW) {
        lineage->history = lineage->id;
        lineage->forced_from = lineage->parent;
    }
}

struct backend_op kv_lineage_row(const struct kv_lineage *lineage, struct arena *arena)
{
    const Kedgepb__Lineage message = kv_lineage_message(lineage);
    return (struct backend_op){BACKEND_PUT, BACKEND_KEDGE, bytes_str(row_name), pb_pack(&message.base, arena)};
}

int kv_lineage_read(struct backend_read *read, struct kv_lineage *out)
{
    struct bytes value;
    int error = backend_get(read, BACKEND_KEDGE, bytes_str(row_name), &value);
    if (error != 0) {
        return error == ERR_ABSENT ? 0 : error;
    }
    struct arena arena = {0};
    const ProtobufCMessage *message = pb_unpack(&kedgepb__lineage__descriptor, value, &arena, NULL);
    if (message != NULL) {
        *out = from_message((const Kedgepb__Lineage *)message);
        settle_by_origin(out);
    }
    arena_free(&arena);
    return message != NULL ? 0 : ERR_CORRUPT_DATA;
}

/* --- applying ----------------------------------------------------------------------------------------------------- */

static void store(struct kv *kv)
{
    struct arena arena = {0};
    const struct backend_op row = kv_lineage_row(&kv->lineage, &arena);
    batch_put(kv, BACKEND_KEDGE, row.key, row.value);
    arena_free(&arena);
}

static void set_history(struct kv *kv, uint64_t history, uint64_t forced_from)
{
    if (kv->lineage.history != history) {
        kv->lineage.history = history;
        kv->lineage.forced_from = forced_from;
        store(kv);
    }
}

/* Switches to this lineage, but keeps the current history ID. */
static void adopt(struct kv *kv, struct kv_lineage lineage)
{
    lineage.history = kv->lineage.history;
    lineage.forced_from = kv->lineage.forced_from;
    settle_by_origin(&lineage);
    kv->lineage = lineage;
    kv->lineage_disputed = false;
    store(kv);
}

bool kv_has_never_served(const struct kv *kv)
{
    for (size_t i = 0; i < kv->members.count; i++) {
        if (kv->members.items[i].client_url_count > 0) {
            return false;
        }
    }
    return true;
}

/* Starts the first lineage. The proposer may have lagged, so the origin is derived from the state at this entry. */
static void start_first(struct kv *kv, struct kv_lineage first)
{
    bool is_new = kv_has_never_served(kv);
    if (first.origin == KV_LINEAGE_UPGRADE && is_new) {
        bool empty = kv->revision == 1; /* otherwise etcdutl or an older release restored it */
        first.origin = empty ? KV_LINEAGE_BOOTSTRAP : KV_LINEAGE_RESTORE;
        first.fingerprint = empty ? KV_FINGERPRINT_EMPTY : 0;
        first.parent = 0;
    } else if (first.origin == KV_LINEAGE_UPGRADE) {
        first.fork_revision = kv->revision;
    }
    adopt(kv, first);
    if (is_new) {
        set_history(kv, first.id, 0);
        kv->history_wanted = false; /* every member learns the history from this entry */
    }
}

static void start_fork(struct kv *kv, struct kv_lineage fork)
{
    uint64_t left = kv->lineage.history;
    fork.epoch = fork.index;
    fork.fingerprint = kv->lineage.fingerprint;
    if (fork.origin == KV_LINEAGE_FORCE_NEW) {
        fork.parent = kv->lineage.id != 0 ? kv->lineage.id : fork.parent;
        fork.fork_revision = kv->revision;
    }
    adopt(kv, fork);
    if (fork.origin == KV_LINEAGE_FORCE_NEW) {
        set_history(kv, fork.id, left);
    }
}

/* Two lineages tie only if the logs of two histories were mixed. */
static bool ties_with(const struct kv_lineage *a, const struct kv_lineage *b)
{
    return a->id != b->id && a->epoch == b->epoch && a->index == b->index;
}

static bool wins_against(const struct kv_lineage *a, const struct kv_lineage *b)
{
    if (b->id == 0 || ties_with(a, b)) {
        return b->id == 0 || a->id < b->id;
    }
    return a->epoch != b->epoch ? a->epoch > b->epoch : a->index < b->index;
}

static void apply_lineage(struct kv *kv, struct kv_lineage published, uint64_t index)
{
    const struct kv_lineage *own = &kv->lineage;
    bool proposal = published.index == 0;
    published.index = proposal ? index : published.index;
    kv->history_wanted = published.history == 0;
    if (proposal && (published.origin == KV_LINEAGE_FORCE_NEW ||
                     (published.origin == KV_LINEAGE_DIVERGED && (own->id == 0 || own->id == published.parent)))) {
        start_fork(kv, published);
    } else if (proposal && own->id == 0) {
        start_first(kv, published);
    } else if (!proposal && wins_against(&published, own)) {
        adopt(kv, published);
    } else if (ties_with(&published, own)) {
        /* An older release does not break ties. It would reply to every correction with its own, forever. */
        kv->lineage_disputed = kv->history_wanted = false;
    } else {
        kv->lineage_disputed = published.id != own->id;
    }
}

/* A member that knows a history ID publishes it. So once all have published the same lineage without one, that
 * lineage's id can safely become the history ID. */
static void settle_if_unanimous(struct kv *kv)
{
    const struct members *members = &kv->members;
    uint64_t id = members->count > 0 ? members->items[0].unsettled_lineage : 0;
    for (size_t i = 1; i < members->count; i++) {
        id = members->items[i].unsettled_lineage == id ? id : 0;
    }
    if (id != 0) {
        set_history(kv, id, 0);
    }
}

void lineage_apply(struct kv *kv, const Kedgepb__Lineage *message, uint64_t member_id, uint64_t index)
{
    if (message->index == 0 && message->origin == KV_LINEAGE_FORCE_NEW) {
        inherited_alarms_take(kv, member_id);
    } else if (kv->lineage.index == 0 && kv_has_never_served(kv)) {
        inherited_alarms_take(kv, kv->alarm_source);
    }
    apply_lineage(kv, from_message(message), index);
    bool rejected = message->index == 0 && message->id != kv->lineage.id;
    for (size_t i = 0; i < kv->members.count; i++) {
        struct kv_member *member = &kv->members.items[i];
        if (message->history != 0 || member->id == member_id) {
            member->unsettled_lineage = message->history != 0 || rejected ? 0 : message->id;
        }
    }
    if (message->history != 0) {
        set_history(kv, message->history, message->forced_from);
    } else {
        settle_if_unanimous(kv);
    }
}

void lineage_member_removed(struct kv *kv)
{
    settle_if_unanimous(kv);
}

/* Stores the cluster's lineage id and decides between competing proposals for it. */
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
                               .epoch = message->epoch};
}

struct backend_op kv_lineage_row(const struct kv_lineage *lineage, struct arena *arena)
{
    const Kedgepb__Lineage message = kv_lineage_message(lineage);
    return (struct backend_op){BACKEND_PUT, BACKEND_KEDGE, bytes_str(row_name), pb_pack(&message.base, arena)};
}

int lineage_load(struct kv *kv, struct backend_read *read)
{
    struct bytes value;
    int error = backend_get(read, BACKEND_KEDGE, bytes_str(row_name), &value);
    if (error != 0) {
        return error == ERR_ABSENT ? 0 : error;
    }
    struct arena arena = {0};
    const ProtobufCMessage *message = pb_unpack(&kedgepb__lineage__descriptor, value, &arena, NULL);
    if (message != NULL) {
        kv->lineage = from_message((const Kedgepb__Lineage *)message);
    }
    arena_free(&arena);
    return message != NULL ? 0 : ERR_CORRUPT_DATA;
}

/* --- applying ----------------------------------------------------------------------------------------------------- */

static void adopt(struct kv *kv, const struct kv_lineage *lineage)
{
    struct arena arena = {0};
    const struct backend_op row = kv_lineage_row(lineage, &arena);
    batch_put(kv, BACKEND_KEDGE, row.key, row.value);
    arena_free(&arena);
    kv->lineage = *lineage;
    kv->lineage_disputed = false;
}

static bool has_never_served(const struct kv *kv)
{
    for (size_t i = 0; i < kv->members.count; i++) {
        if (kv->members.items[i].client_url_count > 0) {
            return false;
        }
    }
    return true;
}

/* The proposer may have been behind, so the state at the entry decides how the cluster came to be. */
static void start_first(struct kv *kv, struct kv_lineage *first)
{
    if (first->origin == KV_LINEAGE_UPGRADE && has_never_served(kv)) {
        bool empty = kv->revision == 1; /* otherwise etcdutl or an older release restored it */
        first->origin = empty ? KV_LINEAGE_BOOTSTRAP : KV_LINEAGE_RESTORE;
        first->fingerprint = empty ? KV_FINGERPRINT_EMPTY : 0;
        first->parent = 0;
    } else if (first->origin == KV_LINEAGE_UPGRADE) {
        first->fork_revision = kv->revision;
    }
    adopt(kv, first);
}

static void start_fork(struct kv *kv, struct kv_lineage *fork)
{
    fork->epoch = fork->index;
    fork->fingerprint = kv->lineage.fingerprint;
    if (fork->origin == KV_LINEAGE_FORCE_NEW) {
        fork->parent = kv->lineage.id != 0 ? kv->lineage.id : fork->parent;
        fork->fork_revision = kv->revision;
    }
    adopt(kv, fork);
}

static bool wins_against(const struct kv_lineage *a, const struct kv_lineage *b)
{
    return b->id == 0 || (a->epoch != b->epoch ? a->epoch > b->epoch : a->index < b->index);
}

void lineage_apply(struct kv *kv, const Kedgepb__Lineage *message, uint64_t index)
{
    struct kv_lineage published = from_message(message);
    const struct kv_lineage *own = &kv->lineage;
    bool proposal = published.index == 0;
    published.index = proposal ? index : published.index;
    if (proposal && (published.origin == KV_LINEAGE_FORCE_NEW ||
                     (published.origin == KV_LINEAGE_DIVERGED && (own->id == 0 || own->id == published.parent)))) {
        start_fork(kv, &published);
    } else if (proposal && own->id == 0) {
        start_first(kv, &published);
    } else if (!proposal && wins_against(&published, own)) {
        adopt(kv, &published);
    } else {
        kv->lineage_disputed = published.id != own->id;
    }
}

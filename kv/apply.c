/* Applies one Raft entry to the state machine (mvcc.md "What goes through raft"). The result depends only on the
 * log, so the same entries give the same state on every member. */
#include "base/check.h"
#include "base/pb/pb.h"
#include "base/violation.h"
#include "kv/authorize.h"
#include "kv/cluster/apply_v2.h"
#include "kv/mvcc/op.h"
#include "kv/mvcc/txn.h"
#include "kv/request_kind.h"
#include "raft/raft.pb-c.h"

enum state { STATE_DECODE, STATE_START, STATE_DELETE, STATE_BULK_DELETE, STATE_TXN, STATE_REVOKE, STATE_AUTHORIZE };

/* Longer entries are decoded in slices. One unit of budget pays for FIELDS_PER_BUDGET fields. */
#define LONG_ENTRY_BYTES ((size_t)16 * 1024)
#define FIELDS_PER_BUDGET 4

/* The state of an entry that takes more than one slice. It is in the entry's arena. */
struct work {
    struct txn_delete del;
    struct txn_run *txn;
    bool over_quota;
};

/* --- begin -------------------------------------------------------------------------------------------------------- */

/* etcd panics on such an entry, and again at each restart. Here it changes nothing. */
static void skip(struct kv_apply *apply, const char *reason)
{
    VIOLATION("entry %llu was skipped: %s", (unsigned long long)apply->index, reason);
    apply->error = ERR_MALFORMED;
    apply->effects |= KV_EFFECT_SKIPPED;
}

/* message: NULL if the entry could not be decoded. */
static void decoded(struct kv *kv, struct kv_apply *apply, ProtobufCMessage *message, const struct pb_fault *fault)
{
    apply->state = STATE_START;
    if (message == NULL) {
        if (!apply_v2_read(apply->data, apply->arena, &apply->request)) {
            skip(apply, fault->reason);
        }
        return;
    }
    if (!request_keep_one((Etcdserverpb__InternalRaftRequest *)message)) {
        skip(apply, "its request type is unknown");
        return;
    }
    apply->request = (const Etcdserverpb__InternalRaftRequest *)message;
    apply->request_id = apply->request->id;
    if (apply->request_id == 0 && apply->request->header != NULL) {
        apply->request_id = apply->request->header->id;
    }
    kv_note_time(kv, apply);
}

/* Decodes at most `fields` more fields of a long entry. */
static void decode(struct kv *kv, struct kv_apply *apply, size_t fields)
{
    struct pb_fault fault = {0};
    ProtobufCMessage *message;
    if (pb_unpacker_step(apply->work, fields, &message, &fault) != KV_MORE) {
        decoded(kv, apply, message, &fault);
    }
}

static void begin_normal(struct kv *kv, struct kv_apply *apply)
{
    if (apply->data.len == 0) {
        return; /* a new leader's first entry */
    }
    const ProtobufCMessageDescriptor *type = &etcdserverpb__internal_raft_request__descriptor;
    if (apply->data.len <= LONG_ENTRY_BYTES) {
        struct pb_fault fault = {0};
        ProtobufCMessage *message = pb_unpack(type, apply->data, apply->arena, &fault);
        decoded(kv, apply, message, &fault);
        return;
    }
    apply->work = pb_unpacker_new(type, apply->data, apply->arena);
    apply->state = STATE_DECODE;
    decode(kv, apply, FIELDS_PER_BUDGET * KV_BUDGET);
}

static void begin_conf_change(struct kv_apply *apply)
{
    const Raftpb__ConfChange *change =
        (const Raftpb__ConfChange *)pb_unpack(&raftpb__conf_change__descriptor, apply->data, apply->arena, NULL);
    if (change == NULL) {
        skip(apply, "its configuration change cannot be decoded");
        return;
    }
    apply->request_id = change->id;
    apply->work = (void *)change;
}

void kv_apply_begin(struct kv *kv, struct kv_apply *apply)
{
    CHECK(!kv->applying, "an entry is being applied");
    CHECK(apply->index > 0, "an entry without an index");
    kv->applying = true;
    apply->state = STATE_START;
    if (apply->type == KV_ENTRY_CONF_CHANGE) {
        begin_conf_change(apply);
    } else if (apply->type == KV_ENTRY_NORMAL) {
        begin_normal(kv, apply);
    } else {
        skip(apply, "etcd never proposes a ConfChangeV2");
    }
}

/* --- responses ---------------------------------------------------------------------------------------------------- */

Etcdserverpb__ResponseHeader *kv_header(struct arena *arena, int64_t revision)
{
    Etcdserverpb__ResponseHeader *header = arena_alloc(arena, sizeof *header);
    etcdserverpb__response_header__init(header);
    header->revision = revision;
    return header;
}

/* Allocates a response, as in response_new(apply, PutResponse, put_response). */
#define response_new(apply, Type, name)                                                                                \
    ({                                                                                                                 \
        Etcdserverpb__##Type *message_ = arena_alloc((apply)->arena, sizeof *message_);                                \
        etcdserverpb__##name##__init(message_);                                                                        \
        message_;                                                                                                      \
    })

static int respond(struct kv_apply *apply, void *response)
{
    apply->response = response;
    return KV_DONE;
}

static int refuse(struct kv_apply *apply, int error)
{
    apply->error = error;
    return KV_DONE;
}

/* A request over quota is still executed, but the client gets an error and the alarm is raised (mvcc.md "Quota"). */
static int quota_after(struct kv *kv, struct kv_apply *apply, bool over)
{
    if (over && apply->error == 0) {
        apply->error = ERR_NO_SPACE;
        if (!alarm_any(&kv->alarms, ETCDSERVERPB__ALARM_TYPE__NOSPACE)) {
            apply->effects |= KV_EFFECT_RAISE_NO_SPACE;
        }
    }
    return KV_DONE;
}

/* --- keys --------------------------------------------------------------------------------------------------------- */

static struct kv_deferred *deferred_of(struct kv_apply *apply)
{
    return apply->wanted ? &apply->deferred : NULL;
}

static int start_put(struct kv *kv, struct kv_apply *apply)
{
    const Etcdserverpb__PutRequest *put = apply->request->put;
    bool over = !op_within_quota(kv, kv_request_cost(apply->request));
    int error = txn_check_put(kv, put);
    if (error != 0) {
        return refuse(apply, error);
    }
    Etcdserverpb__PutResponse *response = response_new(apply, PutResponse, put_response);
    kv_write_begin(kv);
    error = txn_put(kv, put, deferred_of(apply), apply->arena, response);
    if (error != 0) {
        return error;
    }
    kv_write_end(kv);
    respond(apply, response);
    return quota_after(kv, apply, over);
}

static struct work *work_new(struct kv_apply *apply, enum state state)
{
    apply->state = (int)state;
    apply->work = arena_zalloc(apply->arena, sizeof(struct work));
    return apply->work;
}

static int start_delete(struct kv *kv, struct kv_apply *apply)
{
    const Etcdserverpb__DeleteRangeRequest *request = apply->request->delete_range;
    Etcdserverpb__DeleteRangeResponse *response = response_new(apply, DeleteRangeResponse, delete_range_response);
    bool prev = request->prev_kv && apply->wanted;
    respond(apply, response);
    if ((!prev || apply->deferred.above_bytes != 0) && bulk_delete_fits(kv, request)) {
        if (prev) {
            deferred_add_previous(kv, &apply->deferred, apply->arena, &response->base, request->key,
                                  request->range_end);
        }
        apply->state = STATE_BULK_DELETE;
        return KV_MORE;
    }
    struct work *work = work_new(apply, STATE_DELETE);
    kv_write_begin(kv);
    txn_delete_begin(&work->del, kv, request, deferred_of(apply), apply->arena, response);
    return KV_MORE;
}

/* The response is final as soon as the bulk delete takes effect. kv_bulk_delete_step writes the tombstones later. */
static int continue_bulk_delete(struct kv *kv, struct kv_apply *apply, size_t *budget)
{
    if (bulk_delete_decide(kv, apply->request->delete_range, budget) == KV_MORE) {
        return KV_MORE;
    }
    Etcdserverpb__DeleteRangeResponse *response = (Etcdserverpb__DeleteRangeResponse *)apply->response;
    response->header = kv_header(apply->arena, kv->revision);
    response->deleted = kv->bulk_delete.keys;
    return KV_DONE;
}

static int continue_delete(struct kv *kv, struct kv_apply *apply, size_t *budget)
{
    struct work *work = apply->work;
    int progress = txn_delete_step(&work->del, kv, apply->arena, budget);
    if (progress == KV_DONE) {
        kv_write_end(kv);
    }
    return progress;
}

static int start_txn(struct kv *kv, struct kv_apply *apply)
{
    struct work *work = work_new(apply, STATE_TXN);
    work->over_quota = !op_within_quota(kv, kv_request_cost(apply->request));
    kv_write_begin(kv);
    work->txn = txn_begin(kv, apply->request->txn, kv->revision, false, deferred_of(apply), apply->arena);
    return KV_MORE;
}

static int continue_txn(struct kv *kv, struct kv_apply *apply, size_t *budget)
{
    struct work *work = apply->work;
    Etcdserverpb__TxnResponse *response = NULL;
    int progress = txn_step(work->txn, budget, &apply->error, &response);
    if (progress < 0) {
        txn_end(work->txn);
    }
    if (progress != KV_DONE) {
        return progress;
    }
    kv_write_end(kv);
    respond(apply, response);
    return quota_after(kv, apply, work->over_quota);
}

static int start_compaction(struct kv *kv, struct kv_apply *apply)
{
    int error = compact_apply(kv, apply->request->compaction->revision, apply->index);
    if (error != 0) {
        return refuse(apply, error);
    }
    Etcdserverpb__CompactionResponse *response = response_new(apply, CompactionResponse, compaction_response);
    response->header = kv_header(apply->arena, kv->revision);
    apply->effects |= KV_EFFECT_COMPACTION;
    return respond(apply, response);
}

/* --- leases ------------------------------------------------------------------------------------------------------- */

static void store_lease(struct kv *kv, int64_t id)
{
    struct lease_row row;
    if (lease_row(kv->leases, id, &row)) {
        batch_put(kv, BACKEND_LEASE, bytes_of(row.key, sizeof row.key), bytes_of(row.value, row.value_len));
    }
}

static int start_grant(struct kv *kv, struct kv_apply *apply)
{
    const Etcdserverpb__LeaseGrantRequest *grant = apply->request->lease_grant;
    bool over = !op_within_quota(kv, kv_request_cost(apply->request));
    int64_t ttl_s = 0;
    int error = lease_grant(kv->leases, grant->id, grant->ttl, apply->now_ms, &ttl_s);
    if (error != 0) {
        return refuse(apply, error);
    }
    store_lease(kv, grant->id);
    Etcdserverpb__LeaseGrantResponse *response = response_new(apply, LeaseGrantResponse, lease_grant_response);
    response->header = kv_header(apply->arena, kv->revision);
    response->id = grant->id;
    response->ttl = ttl_s;
    apply->effects |= KV_EFFECT_LEASES;
    respond(apply, response);
    return quota_after(kv, apply, over);
}

static int start_revoke(struct kv *kv, struct kv_apply *apply)
{
    if (!lease_exists(kv->leases, apply->request->lease_revoke->id)) {
        return refuse(apply, ERR_LEASE_NOT_FOUND);
    }
    apply->state = STATE_REVOKE;
    kv_write_begin(kv);
    return KV_MORE;
}

static int continue_revoke(struct kv *kv, struct kv_apply *apply, size_t *budget)
{
    int64_t id = apply->request->lease_revoke->id;
    struct bytes bytes;
    enum lease_revoke what;
    while ((what = lease_revoke_next(kv->leases, id, budget, &bytes)) == LEASE_KEY) {
        struct index_key *key = index_find(kv->index, bytes);
        if (key != NULL && index_change_live(&key->newest)) {
            kv_write_delete(kv, key, true);
        }
    }
    if (what == LEASE_MORE) {
        return KV_MORE;
    }
    uint8_t row[LEASE_ROW_KEY_BYTES];
    lease_row_key(id, row);
    batch_delete(kv, BACKEND_LEASE, bytes_of(row, sizeof row));
    kv_write_end(kv);
    Etcdserverpb__LeaseRevokeResponse *response = response_new(apply, LeaseRevokeResponse, lease_revoke_response);
    response->header = kv_header(apply->arena, kv->revision);
    apply->effects |= KV_EFFECT_LEASES;
    return respond(apply, response);
}

static int start_checkpoint(struct kv *kv, struct kv_apply *apply)
{
    const Etcdserverpb__LeaseCheckpointRequest *request = apply->request->lease_checkpoint;
    bool stored = version_cluster_at_least(kv, 3, 6);
    for (size_t i = 0; i < request->n_checkpoints; i++) {
        const Etcdserverpb__LeaseCheckpoint *c = request->checkpoints[i];
        /* As in etcd, a lease that was revoked meanwhile does not affect the others. */
        if (lease_checkpoint(kv->leases, c->id, c->remaining_ttl, apply->now_ms) == 0 && stored) {
            store_lease(kv, c->id);
        }
    }
    Etcdserverpb__LeaseCheckpointResponse *response =
        response_new(apply, LeaseCheckpointResponse, lease_checkpoint_response);
    response->header = kv_header(apply->arena, kv->revision);
    apply->effects |= KV_EFFECT_LEASES;
    return respond(apply, response);
}

/* --- cluster metadata --------------------------------------------------------------------------------------------- */

static int start_alarm(struct kv *kv, struct kv_apply *apply)
{
    bool changed;
    Etcdserverpb__AlarmResponse *response = alarm_apply(kv, apply->request->alarm, apply->arena, &changed);
    response->header = kv_header(apply->arena, kv->revision);
    apply->effects |= changed ? KV_EFFECT_ALARMS : 0;
    return respond(apply, response);
}

/* Applies the request fields 1300 to 1302. If the backend already has the entry's effects, only memory changes. */
static int start_cluster(struct kv *kv, struct kv_apply *apply, bool store)
{
    const Etcdserverpb__InternalRaftRequest *request = apply->request;
    if (request->cluster_version_set != NULL) {
        bool lowers = version_lowers_cluster(kv, request->cluster_version_set);
        bool changed = version_set_cluster(kv, request->cluster_version_set, store);
        apply->effects |= lowers ? KV_EFFECT_CHECKPOINT : 0;
        apply->effects |= changed ? KV_EFFECT_CLUSTER_VERSION : 0;
    } else if (request->cluster_member_attr_set != NULL) {
        if (store && request->cluster_member_attr_set->lineage != NULL) {
            lineage_apply(kv, request->cluster_member_attr_set->lineage, request->cluster_member_attr_set->member_id,
                          apply->index);
        }
        members_set_attributes(kv, request->cluster_member_attr_set, store);
        apply->effects |= KV_EFFECT_MEMBERS;
    } else if (request->downgrade_info_set != NULL) {
        version_set_downgrade(kv, request->downgrade_info_set, store);
        apply->effects |= KV_EFFECT_DOWNGRADE;
    }
    return KV_DONE;
}

/* --- dispatch ----------------------------------------------------------------------------------------------------- */

static int start_allowed(struct kv *kv, struct kv_apply *apply)
{
    const Etcdserverpb__InternalRaftRequest *r = apply->request;
    if (r->put != NULL) {
        return start_put(kv, apply);
    }
    if (r->delete_range != NULL) {
        return start_delete(kv, apply);
    }
    if (r->txn != NULL) {
        return start_txn(kv, apply);
    }
    if (r->compaction != NULL) {
        return start_compaction(kv, apply);
    }
    if (r->lease_grant != NULL) {
        return start_grant(kv, apply);
    }
    if (r->lease_revoke != NULL) {
        return start_revoke(kv, apply);
    }
    if (r->lease_checkpoint != NULL) {
        return start_checkpoint(kv, apply);
    }
    CHECK(r->range != NULL);
    return KV_DONE; /* a range in the log changes nothing, and no member of today waits for one */
}

/* Permissions are those at this position in the log, so every member decides alike. */
static int continue_authorization(struct kv *kv, struct kv_apply *apply, size_t *budget)
{
    int progress = authorize_step(apply->work, budget);
    return progress == KV_DONE ? start_allowed(kv, apply) : progress == KV_MORE ? KV_MORE : refuse(apply, progress);
}

static int start_key_request(struct kv *kv, struct kv_apply *apply)
{
    int gate = op_alarm_gate(kv, apply->request);
    if (gate != 0) {
        return refuse(apply, gate);
    }
    if (!kv->auth.enabled) {
        return start_allowed(kv, apply);
    }
    const Etcdserverpb__RequestHeader *header = apply->request->header;
    struct auth_who who = {.name = ""};
    if (header != NULL) {
        who = (struct auth_who){header->username, header->auth_revision};
    }
    int error;
    apply->work = authorize_entry(kv, who, apply->request, apply->arena, &error);
    if (apply->work == NULL) {
        return error != 0 ? refuse(apply, error) : start_allowed(kv, apply);
    }
    apply->state = STATE_AUTHORIZE;
    return KV_MORE;
}

/* --- users and roles ---------------------------------------------------------------------------------------------- */

/* Except for Authenticate, every auth response contains only a header. */
static const ProtobufCMessageDescriptor *auth_response(const Etcdserverpb__InternalRaftRequest *r)
{
    return r->auth_enable != NULL                  ? &etcdserverpb__auth_enable_response__descriptor
           : r->auth_disable != NULL               ? &etcdserverpb__auth_disable_response__descriptor
           : r->auth_user_add != NULL              ? &etcdserverpb__auth_user_add_response__descriptor
           : r->auth_user_delete != NULL           ? &etcdserverpb__auth_user_delete_response__descriptor
           : r->auth_user_change_password != NULL  ? &etcdserverpb__auth_user_change_password_response__descriptor
           : r->auth_user_grant_role != NULL       ? &etcdserverpb__auth_user_grant_role_response__descriptor
           : r->auth_user_revoke_role != NULL      ? &etcdserverpb__auth_user_revoke_role_response__descriptor
           : r->auth_role_add != NULL              ? &etcdserverpb__auth_role_add_response__descriptor
           : r->auth_role_delete != NULL           ? &etcdserverpb__auth_role_delete_response__descriptor
           : r->auth_role_grant_permission != NULL ? &etcdserverpb__auth_role_grant_permission_response__descriptor
                                                   : &etcdserverpb__auth_role_revoke_permission_response__descriptor;
}

static int start_auth(struct kv *kv, struct kv_apply *apply)
{
    struct auth_entry entry = {
        .request = apply->request, .index = apply->index, .now_ms = apply->now_ms, .arena = apply->arena};
    int error = auth_apply(&kv->auth, &entry);
    if (error != 0) {
        return refuse(apply, error);
    }
    if (apply->request->authenticate != NULL) {
        Etcdserverpb__AuthenticateResponse *response = response_new(apply, AuthenticateResponse, authenticate_response);
        response->header = kv_header(apply->arena, kv->revision);
        response->token = entry.token;
        return respond(apply, response);
    }
    Etcdserverpb__AuthEnableResponse *response = response_new(apply, AuthEnableResponse, auth_enable_response);
    response->base.descriptor = auth_response(apply->request);
    response->header = kv_header(apply->arena, kv->revision);
    return respond(apply, response);
}

static int start_request(struct kv *kv, struct kv_apply *apply)
{
    const Etcdserverpb__InternalRaftRequest *r = apply->request;
    if (r == NULL || r->downgrade_version_test != NULL) {
        return KV_DONE;
    }
    if (request_is_cluster(r)) {
        return start_cluster(kv, apply, true);
    }
    if (r->alarm != NULL) {
        return start_alarm(kv, apply);
    }
    return request_is_auth(r) ? start_auth(kv, apply) : start_key_request(kv, apply);
}

static int start_conf_change(struct kv *kv, struct kv_apply *apply)
{
    const Raftpb__ConfChange *change = apply->work;
    struct bytes context = pb_bytes(change->context);
    kv->members_since = apply->index;
    apply->effects |= KV_EFFECT_CONF_CHANGE;
    apply->error = members_apply_conf_change(kv, (int)change->type, change->node_id, context);
    if (apply->error == ERR_MALFORMED) {
        skip(apply, "its configuration change is invalid");
    } else if (apply->error == 0) {
        apply->conf_change = members_raft_change(kv, (int)change->type, change->node_id);
        apply->effects |= KV_EFFECT_MEMBERS;
    }
    return KV_DONE;
}

/* The backend already has this entry's effects. */
static int start_stored(struct kv *kv, struct kv_apply *apply)
{
    return apply->request == NULL ? KV_DONE : start_cluster(kv, apply, false);
}

static int start(struct kv *kv, struct kv_apply *apply)
{
    if (apply->effects & KV_EFFECT_SKIPPED) {
        return KV_DONE;
    }
    if (apply->index <= kv->applied_index) {
        return start_stored(kv, apply);
    }
    return apply->type == KV_ENTRY_CONF_CHANGE ? start_conf_change(kv, apply) : start_request(kv, apply);
}

static int proceed(struct kv *kv, struct kv_apply *apply, size_t *budget)
{
    switch ((enum state)apply->state) {
    case STATE_DECODE:
        decode(kv, apply, *budget * FIELDS_PER_BUDGET);
        *budget = 0;
        return KV_MORE;
    case STATE_DELETE:
        return continue_delete(kv, apply, budget);
    case STATE_BULK_DELETE:
        return continue_bulk_delete(kv, apply, budget);
    case STATE_TXN:
        return continue_txn(kv, apply, budget);
    case STATE_REVOKE:
        return continue_revoke(kv, apply, budget);
    case STATE_AUTHORIZE:
        return continue_authorization(kv, apply, budget);
    default:
        if (bulk_delete_blocks(kv, apply->request)) {
            bulk_delete_step(kv, budget);
            return KV_MORE;
        }
        return start(kv, apply);
    }
}

static void finish(struct kv *kv, struct kv_apply *apply)
{
    kv->applying = false;
    quota_release(kv, apply->request_id);
    if (kv->auth.tokens != NULL) {
        tokens_tidy(kv->auth.tokens, apply->now_ms);
    }
    if (apply->index > kv->applied_index) {
        kv->applied_index = apply->index;
        kv->applied_term = apply->term;
        batch_entry_end(kv, apply->data);
    }
}

int kv_apply_step(struct kv *kv, struct kv_apply *apply, size_t budget)
{
    CHECK(kv->applying, "no entry is being applied");
    int progress = KV_MORE;
    while (progress == KV_MORE && budget > 0) {
        bool starting = apply->state == STATE_START || apply->state == STATE_AUTHORIZE;
        progress = proceed(kv, apply, &budget);
        if (progress == KV_MORE && !starting) {
            break; /* the step reached a limit of its own, such as bytes read */
        }
    }
    if (progress == KV_DONE) {
        finish(kv, apply);
    }
    return progress;
}

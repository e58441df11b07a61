/* Checks a request against the prefix quotas before it is proposed, and reserves changes of quotas for root. */
#include "kv/usage/quota_impl.h"

#include "base/text/escape.h"
#include "kv/authorize.h"
#include "kv/mvcc/writes.h"
#include <inttypes.h>
#include <stdio.h>

/* A request's revision is not known at admission. Its record's size is estimated for a revision this far ahead. */
#define REVISIONS_AHEAD 16384

struct check {
    struct kv *kv;
    struct quota_admission *admission;
    struct auth_who who;
    int error;
};

/* --- only root changes quotas ------------------------------------------------------------------------------------- */

/* A range that merely spans the reserved prefix passes while there is no quota in it, as it does in etcd. */
static bool changes_quota(const struct kv *kv, const struct key_write *write)
{
    const struct index_range written = {write->key, write->end};
    struct index_range reserved = {bytes_str(QUOTA_KEYS), bytes_str(QUOTA_KEYS_END)};
    if (bytes_has_prefix(write->key, reserved.key)) {
        return true;
    }
    if (write->end.len == 0 || !index_range_has(&written, reserved.key)) {
        return false;
    }
    reserved.end = index_range_has(&written, reserved.end) ? reserved.end : write->end;
    return index_measure(kv->index, &reserved).keys > 0;
}

static bool revokes_quota(const struct quotas *quotas, const Etcdserverpb__LeaseRevokeRequest *revoke)
{
    for (size_t i = 0; revoke != NULL && i < quotas->lease_count; i++) {
        if (quotas->leases[i] == revoke->id) {
            return true;
        }
    }
    return false;
}

static int require_root(struct check *c)
{
    return auth_root(&c->kv->auth, &c->who) == 0 ? 0 : ERR_PERMISSION_DENIED;
}

/* --- limits ------------------------------------------------------------------------------------------------------- */

/* What the key will add to index_measure once it is created. */
static uint64_t created_bytes(const struct kv *kv, const Etcdserverpb__PutRequest *put)
{
    size_t revision = 1 + varint_size((uint64_t)kv->revision + REVISIONS_AHEAD), version = 2;
    size_t len = 1 + varint_size(put->key.len) + put->key.len + 2 * revision + version;
    len += put->value.len == 0 ? 0 : 1 + varint_size(put->value.len) + put->value.len;
    len += put->lease == 0 ? 0 : 1 + varint_size((uint64_t)put->lease);
    return index_change_bytes(&(struct index_change){.len = (uint32_t)len});
}

static void check_write(void *arg, const struct key_write *write)
{
    struct check *c = arg;
    struct quota_admission *a = c->admission;
    if (c->error == 0 && c->kv->auth.enabled && changes_quota(c->kv, write)) {
        c->error = require_root(c);
    }
    bool may_create = write->put != NULL && !write->put->ignore_value && !write->put->ignore_lease;
    if (c->error != 0 || !may_create || quotas_find(&c->kv->quotas, write->key) == NULL) {
        return;
    }
    /* A caller who may not write the key must neither learn of its quota nor use up any of it. */
    c->error = auth_permit(&c->kv->auth, &c->who, AUTH_WRITE, write->key, (struct bytes){0});
    if (c->error == 0) {
        a->hold = a->hold != NULL ? a->hold : quota_hold_new(&c->kv->quotas, a->request_id);
        quota_hold_add(c->kv, a->hold, write->key, created_bytes(c->kv, write->put));
    }
}

struct excess {
    const char *unit;
    uint64_t used, requested, limit;
};

/* The message includes the counts only if the caller could get them with a range request. */
static void describe(struct check *c, const struct index_range *range, const struct excess *excess)
{
    char prefix[ESCAPE_NAME], used[80] = "", requested[64] = "";
    if (auth_permit(&c->kv->auth, &c->who, AUTH_READ, range->key, range->end) == 0) {
        snprintf(used, sizeof used, ", %" PRIu64 " of %" PRIu64 " %s are used", excess->used, excess->limit,
                 excess->unit);
        if (excess->used < excess->limit) {
            snprintf(requested, sizeof requested, " and %" PRIu64 " more are requested", excess->requested);
        }
    }
    snprintf(c->kv->quotas.refusal, sizeof c->kv->quotas.refusal,
             "quota of %s reached: cannot create keys%s%s (see kedgectl quota list)",
             escape_text_into(prefix, sizeof prefix, range->key), used, requested);
    c->admission->refusal = c->kv->quotas.refusal;
}

static void check_limit(struct check *c, const struct quota_entry *entry)
{
    struct buffer end = {0};
    buffer_prefix_end(&end, entry->quota.prefix);
    const struct index_range range = {entry->quota.prefix, buffer_bytes(&end)};
    struct index_sum used = index_measure(c->kv->index, &range);
    const struct excess limits[] = {{"keys", used.keys, entry->reserved.keys, entry->quota.keys},
                                    {"bytes", used.bytes, entry->reserved.bytes, entry->quota.bytes}};
    for (size_t i = 0; i < sizeof limits / sizeof limits[0] && c->error == 0; i++) {
        if (limits[i].used + limits[i].requested > limits[i].limit) {
            describe(c, &range, &limits[i]);
            c->error = ERR_NO_SPACE;
        }
    }
    buffer_free(&end);
}

static void check_limits(struct check *c, const struct quota_hold *hold)
{
    const struct quota_entry *checked = NULL; /* the keys of a txn usually share their quotas */
    for (size_t i = 0; i < quota_hold_count(hold) && c->error == 0; i++) {
        const struct quota_key *key = quota_hold_key(hold, i);
        const struct quota_entry *entry = quotas_find(&c->kv->quotas, bytes_of(key->name, key->by_name.key_len));
        if (!key->reserved || entry == checked) {
            continue;
        }
        for (checked = entry; entry != NULL && c->error == 0; entry = entry->parent) {
            check_limit(c, entry);
        }
    }
}

/* --- admission ---------------------------------------------------------------------------------------------------- */

/* The error that etcd would return for the whole request, or 0. It skips the rest of a lease with very many keys, to
 * keep the event loop responsive. That reveals nothing, because check_write has authorized each put under a quota. */
static int permission_error(const struct check *c)
{
    struct arena arena = {0};
    size_t budget = KV_BUDGET;
    int error = 0;
    struct authorization *rest = authorize_entry(c->kv, c->who, c->admission->request, &arena, &error);
    int progress = rest == NULL ? error : authorize_step(rest, &budget);
    arena_free(&arena);
    return progress < 0 ? progress : 0;
}

static int refuse(struct check *c)
{
    quota_release(c->kv, c->admission->request_id);
    c->admission->hold = NULL;
    int error = c->kv->auth.enabled ? permission_error(c) : 0;
    c->admission->refusal = error != 0 ? NULL : c->admission->refusal;
    return error != 0 ? error : c->error;
}

int quota_admit(struct kv *kv, struct quota_admission *admission)
{
    if (!kv->quotas.known) {
        quotas_load(kv);
    }
    if (kv->quotas.count == 0 && !kv->auth.enabled) {
        return 0;
    }
    struct check c = {.kv = kv, .admission = admission, .who = admission->who};
    c.who = c.who.name != NULL ? c.who : (struct auth_who){.name = ""};
    if (revokes_quota(&kv->quotas, admission->request->lease_revoke)) {
        c.error = require_root(&c);
    }
    writes_of_request(&admission->request->base, check_write, &c);
    if (admission->hold != NULL) {
        check_limits(&c, admission->hold);
    }
    return c.error == 0 ? 0 : refuse(&c);
}

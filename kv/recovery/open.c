/* Opens the state machine from a backend (backend.md "Opening rules worth copying"), and closes it. */
#include "base/canary.h"
#include "base/check.h"
#include "kv/kv_impl.h"
#include "kv/lease/lease_query.h"
#include "kv/mvcc/op.h"
#include "kv/recovery/load.h"
#include "kv/usage/storage_quota.h"

#include <stdlib.h>

struct opening {
    struct kv *kv;
    struct kv_rows *rows;
    int error;
    const char *what; /* why a record is invalid */
    enum backend_table table;
};

static bool opening_failed(struct opening *o, const char *what)
{
    o->error = ERR_CORRUPT_DATA;
    o->what = what;
    return false;
}

static bool load_row(void *arg, struct bytes key, struct bytes value)
{
    struct opening *o = arg;
    kv_rows_add(o->rows, key, value);
    return load_wrong(o->rows) == NULL;
}

static bool load_lease(void *arg, struct bytes key, struct bytes value)
{
    struct opening *o = arg;
    return lease_load(o->kv->leases, key, value) == 0 || opening_failed(o, "invalid lease record");
}

static bool load_alarm(void *arg, struct bytes key, struct bytes value)
{
    struct opening *o = arg;
    (void)value;
    return alarm_load(&o->kv->alarms, key) == 0 || opening_failed(o, "invalid alarm record");
}

static bool load_member(void *arg, struct bytes key, struct bytes value)
{
    struct opening *o = arg;
    return members_load(&o->kv->members, key, value) == 0 || opening_failed(o, "invalid member record");
}

static bool load_removed(void *arg, struct bytes key, struct bytes value)
{
    struct opening *o = arg;
    (void)value;
    return members_load_removed(&o->kv->members, key) == 0 || opening_failed(o, "invalid member id record");
}

static bool load_cluster(void *arg, struct bytes key, struct bytes value)
{
    struct opening *o = arg;
    return version_load_cluster(&o->kv->versions, key, value) == 0 ||
           opening_failed(o, "invalid cluster metadata record");
}

static bool load_auth(void *arg, struct bytes key, struct bytes value)
{
    struct opening *o = arg;
    return auth_load(&o->kv->auth, o->table, key, value) == 0 ||
           opening_failed(o, "invalid auth setting, user or role record");
}

static int load_table(struct opening *o, struct backend_read *read, enum backend_table table,
                      bool (*visit)(void *arg, struct bytes key, struct bytes value))
{
    o->table = table;
    int error = backend_scan(read, table, (struct bytes){0}, visit, o);
    return error != 0 ? error : o->error;
}

/* --- meta --------------------------------------------------------------------------------------------------------- */

static int meta_get(struct opening *o, struct backend_read *read, const char *name, struct bytes *value)
{
    o->table = BACKEND_META;
    int error = backend_get(read, BACKEND_META, bytes_str(name), value);
    if (error == ERR_ABSENT) {
        *value = (struct bytes){0};
        return 0;
    }
    return error;
}

static int load_position(struct opening *o, struct backend_read *read)
{
    struct kv *kv = o->kv;
    struct bytes index, term;
    int error = meta_get(o, read, "consistent_index", &index);
    error = error != 0 ? error : meta_get(o, read, "term", &term);
    if (error != 0) {
        return error;
    }
    if ((index.len != 0 && index.len != 8) || (term.len != 0 && term.len != 8)) {
        opening_failed(o, "consistent_index or term is not a number");
        return o->error;
    }
    kv->applied_index = kv->stored_index = index.len == 0 ? 0 : get_be64(index.data);
    kv->members_since = kv->applied_index;
    kv->applied_term = kv->stored_term = term.len == 0 ? 0 : get_be64(term.data);
    if (CANARY(APPLIED_TWICE) && kv->applied_index > 20) {
        kv->applied_index = --kv->stored_index;
    }
    return 0;
}

/* Sets *revision to INT64_MIN if the record is missing. */
static int load_compact(struct opening *o, struct backend_read *read, const char *name, int64_t *revision)
{
    struct bytes value;
    struct revision at;
    bool tombstone;
    int error = meta_get(o, read, name, &value);
    *revision = INT64_MIN;
    if (error != 0 || value.len == 0) {
        return error;
    }
    if (row_revision_get(value, &at, &tombstone) != 0) {
        opening_failed(o, "invalid compact revision");
        return o->error;
    }
    *revision = at.main;
    return 0;
}

static int load_versions(struct opening *o, struct backend_read *read)
{
    struct bytes value;
    int error = meta_get(o, read, "storageVersion", &value);
    if (error == 0 && value.len != 0 && version_load_storage(&o->kv->versions, value) != 0) {
        opening_failed(o, "invalid storage version");
        return o->error;
    }
    return error;
}

static int load_meta(struct opening *o, struct backend_read *read, int64_t *scheduled, int64_t *finished)
{
    int error = load_position(o, read);
    error = error != 0 ? error : load_compact(o, read, "scheduledCompactRev", scheduled);
    error = error != 0 ? error : load_compact(o, read, "finishedCompactRev", finished);
    return error != 0 ? error : load_versions(o, read);
}

static int load_small_tables(struct opening *o, struct backend_read *read)
{
    int error = load_table(o, read, BACKEND_LEASE, load_lease);
    error = error != 0 ? error : load_table(o, read, BACKEND_ALARM, load_alarm);
    error = error != 0 ? error : load_table(o, read, BACKEND_MEMBERS, load_member);
    error = error != 0 ? error : load_table(o, read, BACKEND_MEMBERS_REMOVED, load_removed);
    error = error != 0 ? error : load_table(o, read, BACKEND_AUTH, load_auth);
    error = error != 0 ? error : load_table(o, read, BACKEND_AUTH_USERS, load_auth);
    error = error != 0 ? error : load_table(o, read, BACKEND_AUTH_ROLES, load_auth);
    error = error != 0 ? error : load_table(o, read, BACKEND_CLUSTER, load_cluster);
    o->table = error != 0 ? o->table : BACKEND_KEDGE;
    error = error != 0 ? error : kv_lineage_read(read, &o->kv->lineage);
    error = error != 0 ? error : inherited_alarms_load(o->kv, read);
    error = error != 0 ? error : provenance_load(o->kv, read);
    error = error != 0 ? error : replacements_load(o->kv, read);
    return error != 0 ? error : timeline_load(&o->kv->timeline, read);
}

/* --- assembly ----------------------------------------------------------------------------------------------------- */

/* etcd writes the revision of an empty auth store at its first start (backend.md "auth"). */
static int first_start(struct opening *o, struct backend_read *read)
{
    struct bytes value;
    int error = backend_get(read, BACKEND_AUTH, bytes_str("authRevision"), &value);
    o->table = BACKEND_AUTH;
    if (error == ERR_ABSENT) {
        uint8_t one[8];
        put_be64(one, 1);
        batch_put(o->kv, BACKEND_AUTH, bytes_str("authRevision"), bytes_of(one, sizeof one));
        o->kv->auth.revision = 1;
        return 0;
    }
    return error;
}

static void set_revisions(struct opening *o, int64_t scheduled, int64_t finished)
{
    struct kv *kv = o->kv;
    kv->revision = load_last_main(o->rows) == 0 ? 1 : load_last_main(o->rows);
    kv->stored_digest = load_digest(o->rows);
    kv->revision = finished > kv->revision ? finished : kv->revision;
    kv->revision = scheduled > kv->revision ? scheduled : kv->revision;
    kv->loaded_revision = kv->revision;
    kv->compact_revision = scheduled > finished ? scheduled : finished;
    kv->compact_revision = kv->compact_revision < -1 ? -1 : kv->compact_revision;
    compact_init(kv);
    kv->compactions.finished = kv->compactions.finished_stored = finished;
    struct interrupted_compaction *begun = load_begun(o->rows);
    if (begun != NULL) {
        compact_go_on(kv, begun, finished);
        finished = begun->from.revision;
    }
    if (scheduled > finished) {
        compact_resume(kv, scheduled, finished);
    }
}

/* If the backend is not verified yet, its verification supplies the records, so that they are read only once. */
static int load_rows(struct opening *o, struct backend_read *read)
{
    o->table = BACKEND_KEY;
    int error = backend_check(o->kv->backend, kv_rows_reader(o->rows));
    return error == ERR_ABSENT ? load_table(o, read, BACKEND_KEY, load_row) : error;
}

/* Reads all records of table `key`, unless the caller has supplied them or the index cache is valid. */
static int load_keys(struct opening *o, struct backend_read *read, int64_t finished)
{
    bool needed = o->kv->config.rows == NULL ||
                  (!load_from_cache(o->rows, read, finished, o->kv->stored_index) && load_again(o->rows));
    int error = needed ? load_rows(o, read) : 0;
    o->table = BACKEND_KEY;
    if (error == 0 && load_wrong(o->rows) != NULL) {
        opening_failed(o, load_wrong(o->rows));
    } else if (error == 0 && (load_cache(o->rows) == NULL || load_count(o->rows) > 0) &&
               load_count(o->rows) != backend_count(read, BACKEND_KEY)) {
        opening_failed(o, "not all of its records were read");
    }
    return error != 0 ? error : o->error;
}

static int load(struct opening *o, struct backend_read *read)
{
    int64_t scheduled, finished;
    int error = load_meta(o, read, &scheduled, &finished);
    error = error != 0 ? error : load_small_tables(o, read);
    error = error != 0 ? error : load_keys(o, read, finished);
    if (error != 0) {
        return error;
    }
    set_revisions(o, scheduled, finished);
    batch_init(o->kv);
    return first_start(o, read);
}

/* Changes of users and roles are committed in the batch of their entry. */
static void store_auth(void *arg, enum backend_table table, struct bytes name, struct bytes value)
{
    if (value.data == NULL) {
        batch_delete(arg, table, name);
    } else {
        batch_put(arg, table, name, value);
    }
}

static struct kv *kv_new(const struct kv_config *config, struct backend *backend)
{
    struct kv *kv = mem_zalloc(sizeof *kv);
    kv->config = *config;
    kv->backend = backend;
    kv->leases = lease_table_new(&config->lease);
    kv->auth.store = store_auth;
    kv->auth.store_arg = kv;
    kv->auth.signer = config->signer;
    kv->auth.tokens = config->signer != NULL ? NULL : tokens_new(config->token_ttl_ms, config->lease.hash_seed);
    list_init(&kv->pins);
    list_init(&kv->batches.queue);
    list_init(&kv->batches.stored);
    return kv;
}

static char *reason_text(const struct opening *o, int error)
{
    const char *what = o->what == NULL ? error_text(error) : o->what;
    return mem_printf("store, table %s: %s", backend_table_name(o->table), what);
}

int kv_open(const struct kv_config *config, struct backend *backend, struct kv **out, char **reason)
{
    struct opening o = {.kv = kv_new(config, backend), .rows = config->rows != NULL ? config->rows : kv_rows_new()};
    struct backend_read *read = NULL;
    int error = backend_read_begin(backend, &read);
    if (error == 0) {
        error = load(&o, read);
        backend_read_end(read);
    }
    o.kv->index = load_index(o.rows);
    index_cache_writer_init(o.kv, load_cache(o.rows), load_begun(o.rows));
    load_attach(o.rows, o.kv->leases);
    kv_rows_free(o.rows);
    o.kv->config.rows = NULL;
    if (error != 0) {
        if (reason != NULL) {
            *reason = reason_text(&o, error);
        }
        kv_close(o.kv);
        return error;
    }
    *out = o.kv;
    return 0;
}

void kv_close(struct kv *kv)
{
    CHECK(kv->batches.out == NULL, "a batch is being committed");
    bulk_delete_free(kv);
    index_cache_writer_free(kv);
    batch_free(kv);
    pending_free(&kv->pending);
    index_free(kv->index);
    lease_table_free(kv->leases);
    members_free(&kv->members);
    members_free(&kv->replacements);
    auth_free(&kv->auth);
    alarm_free(&kv->alarms);
    alarm_free(&kv->inherited_alarms);
    compact_free(kv);
    quotas_free(&kv->quotas);
    timeline_free(&kv->timeline);
    free(kv);
}

struct auth *kv_auth(struct kv *kv)
{
    return &kv->auth;
}

/* --- accessors ---------------------------------------------------------------------------------------------------- */

void kv_set_peer_quota(struct kv *kv, uint64_t quota_bytes, bool suspended)
{
    kv->peer_quota_bytes = quota_bytes;
    kv->quota_suspended = suspended;
}

static int64_t enforced_quota(const struct kv *kv)
{
    return storage_quota_at_least(kv->config.quota_bytes, kv->peer_quota_bytes);
}

struct kv_stats kv_stats(const struct kv *kv)
{
    const struct backend_stats backend = backend_stats(kv->backend);
    const struct storage_usage usage = storage_quota_usage(backend, kv->config.quota_bytes);
    return (struct kv_stats){
        .members_since = kv->members_since,
        .applied_index = kv->applied_index,
        .applied_term = kv->applied_term,
        .stored_index = kv->stored_index,
        .stored_term = kv->stored_term,
        .revision = kv->revision,
        .compact_revision = kv->compact_revision,
        .size_bytes = usage.size_bytes,
        .size_in_use_bytes = usage.size_in_use_bytes,
        .quota_bytes = usage.quota_bytes,
        .enforced_bytes = storage_quota_usage(backend, enforced_quota(kv)).quota_bytes,
        .pending_bytes = kv_pending_bytes(kv),
        .keys = index_measure(kv->index, &(struct index_range){bytes_str(""), bytes_of("", 1)}).keys,
        .revisions = index_revisions(kv->index),
        .counts = kv->counts,
    };
}

int64_t kv_revision(const struct kv *kv)
{
    return kv->revision;
}

int64_t kv_compact_revision(const struct kv *kv)
{
    return kv->compact_revision;
}

uint64_t kv_applied_index(const struct kv *kv)
{
    return kv->applied_index;
}

bool kv_all_stored(const struct kv *kv)
{
    return !kv->applying && kv->batches.out == NULL && !kv_batch_wanted(kv) && kv->bulk_delete.main == 0 &&
           kv->compactions.count == 0;
}

struct lease_table *kv_leases(struct kv *kv)
{
    return kv->leases;
}

bool kv_unused(const struct kv *kv)
{
    return list_empty(&kv->pins) && kv->batches.out == NULL && !backend_has_readers(kv->backend) &&
           !lease_table_asked(kv->leases);
}

struct backend *kv_backend(const struct kv *kv)
{
    return kv->backend;
}

struct backend *kv_replace_backend(struct kv *kv, struct backend *backend)
{
    CHECK(backend != NULL && backend != kv->backend, "the backend must be replaced by a different one");
    struct backend *before = kv->backend;
    kv->backend = backend;
    return before;
}

void kv_set_watch(struct kv *kv, struct watch_hub *hub)
{
    kv->config.watch = hub;
}

bool op_within_quota(const struct kv *kv, uint64_t cost)
{
    return cost == 0 ||
           storage_quota_admits(backend_stats(kv->backend), kv->quota_suspended ? -1 : enforced_quota(kv), cost);
}

/* Revision pins, record lookup and the write transaction: the basis of apply, txns, ranges and compaction. */
#include "base/check.h"
#include "base/failpoint.h"
#include "kv/kv_impl.h"

/* --- pins --------------------------------------------------------------------------------------------------------- */

void kv_pin_take(struct kv *kv, struct kv_pin *pin, int64_t revision)
{
    pin->revision = revision;
    struct list *previous = kv->pins.prev;
    while (previous != &kv->pins && container_of(previous, struct kv_pin, node)->revision > revision) {
        previous = previous->prev;
    }
    list_push_front(previous, &pin->node);
}

void kv_pin_drop(struct kv_pin *pin)
{
    if (pin->node.next != NULL) {
        list_remove(&pin->node);
    }
}

int64_t kv_oldest_pin(const struct kv *kv)
{
    return list_empty(&kv->pins) ? INT64_MAX : list_first(&kv->pins, struct kv_pin, node)->revision;
}

/* --- records ------------------------------------------------------------------------------------------------------ */

static int read_row(struct kv *kv, struct row_reader *rows, struct revision revision, bool may_wait, struct bytes *row)
{
    const struct row *pending = pending_find(&kv->pending, revision);
    if (pending != NULL) {
        *row = row_bytes(pending);
        return 0;
    }
    if (rows->read == NULL) {
        if (backend_read_begin(kv->backend, &rows->read) != 0) {
            return ERR_CORRUPT_DATA;
        }
        if (kv->client_read) {
            backend_read_may_fail(rows->read);
        }
    }
    uint8_t bytes[ROW_REVISION_MAX];
    struct bytes key = bytes_of(bytes, row_revision_put(bytes, revision, false));
    int error = may_wait ? backend_get_known(rows->read, BACKEND_KEY, key, row) : backend_try_get(rows->read, key, row);
    if (error != 0) {
        return error == ERR_AGAIN && !may_wait ? KV_COLD : ERR_CORRUPT_DATA;
    }
    rows->bytes += row->len;
    return 0;
}

int row_reader_get(struct kv *kv, struct row_reader *rows, struct revision revision, struct bytes *row)
{
    return read_row(kv, rows, revision, true, row);
}

int row_reader_try(struct kv *kv, struct row_reader *rows, struct revision revision, struct bytes *row)
{
    return read_row(kv, rows, revision, false, row);
}

void row_reader_end(struct row_reader *rows)
{
    if (rows->read != NULL) {
        backend_read_end(rows->read);
    }
    *rows = (struct row_reader){0};
}

void client_read_begin(struct kv *kv)
{
    kv->client_read = true;
}

int client_read_end(struct kv *kv, int result)
{
    kv->client_read = false;
    return result == ERR_CORRUPT_DATA ? ERR_CORRUPT_RECORD : result;
}

int kv_row_at(struct kv *kv, struct bytes key_bytes, int64_t revision, struct buffer *out)
{
    if (revision < kv->compact_revision) {
        return ERR_COMPACTED;
    }
    const struct index_key *key = index_find(kv->index, key_bytes);
    const struct index_change *change = key == NULL ? NULL : index_at(kv->index, key, revision);
    if (change == NULL) {
        return ERR_ABSENT;
    }
    struct row_reader rows = {0};
    struct bytes row;
    int error = row_reader_get(kv, &rows, index_change_revision(change), &row);
    if (error == 0) {
        buffer_append(out, row.data, row.len);
    }
    row_reader_end(&rows);
    return error;
}

/* --- writing ------------------------------------------------------------------------------------------------------ */

void kv_write_begin(struct kv *kv)
{
    CHECK(kv->applying && !kv_write_dirty(kv), "a write transaction starts outside an entry, or inside another");
    kv->write = (struct kv_write){.main = kv->revision + 1};
}

static void publish_event(struct kv *kv, const struct row *row, bool created)
{
    if (kv->config.watch == NULL) {
        return;
    }
    if (row->revision.sub == 0) {
        watch_publish_begin(kv->config.watch, row->revision.main);
    }
    if (row_tombstone(row)) {
        watch_publish_delete(kv->config.watch, row_key(row), (struct bytes){0});
    } else {
        watch_publish_put(kv->config.watch, row_key(row), row_bytes(row), created, (struct bytes){0});
    }
}

/* Adds the record to the pending records and the index, and publishes its watch event. Returns its key. */
static struct index_key *add_row(struct kv *kv, struct index_key *key, const struct row *row,
                                 const struct index_change *change)
{
    CHECK(kv->applying && change->main == kv->revision + 1, "a key is written outside a write transaction");
    CHECK(!index_range_deleted(kv->index, row_key(row)), "a key is written while a bulk delete covers it");
    index_expect_put_soon(key);
    pending_add(&kv->pending, row);
    key = index_put(kv->index, key, row_key(row), change);
    kv->write.sub++;
    quotas_written(&kv->quotas, row_key(row));
    traffic_wrote(kv->config.traffic, row_key(row), row->len);
    publish_event(kv, row, change->version == 1);
    return key;
}

/* Attaches the key to this lease, or detaches it if the lease is 0. */
static void move_lease(struct kv *kv, bool existed, struct bytes key, int64_t lease)
{
    if (lease != 0) {
        lease_attach(kv->leases, lease,
                     key); /* with ignore_lease, the old lease may no longer exist; the error is ignored */
    } else if (existed && lease_count(kv->leases) > 0) {
        lease_detach(kv->leases, key);
    }
}

void kv_write_put(struct kv *kv, struct index_key *key, struct bytes key_bytes, struct bytes value, int64_t lease)
{
    struct revision revision = {kv->write.main, kv->write.sub};
    struct index_change change = {.main = revision.main, .sub = (uint32_t)revision.sub};
    index_expect_put(key);
    index_next(key, revision.main, &change.created, &change.version);
    struct row_fields fields = {
        .key = key_bytes,
        .value = value,
        .create_revision = change.created,
        .mod_revision = revision.main,
        .version = change.version,
        .lease = lease,
    };
    const struct row *row = batch_add_row(kv, revision, false, &fields);
    change.len = row->len;
    bool existed = key != NULL && index_change_live(&key->newest);
    if (key != NULL && !key->lease_changed && (key->leased || lease != 0)) {
        key->lease_changed = lease == 0 || lease != lease_of(kv->leases, key_bytes);
    }
    key = add_row(kv, key, row, &change);
    key->leased = lease != 0;
    move_lease(kv, existed, row_key(row), lease);
}

void kv_write_delete(struct kv *kv, struct index_key *key, bool keep_lease)
{
    CHECK(index_change_live(&key->newest), "a deleted key is deleted again");
    struct revision revision = {kv->write.main, kv->write.sub};
    struct row_fields fields = {.key = index_key_bytes(key)};
    const struct row *row = batch_add_row(kv, revision, true, &fields);
    struct index_change change = {.main = revision.main, .sub = (uint32_t)revision.sub, .len = row->len};
    add_row(kv, key, row, &change);
    if (!keep_lease && lease_count(kv->leases) > 0) {
        lease_detach(kv->leases, row_key(row));
    }
}

void kv_write_end(struct kv *kv)
{
    if (!kv_write_dirty(kv)) {
        return;
    }
    if (kv->config.watch != NULL) {
        watch_publish_end(kv->config.watch);
    }
    FAILPOINT(beforeWritebackBuf);
    kv->revision = kv->write.main;
    FAILPOINT(afterWritebackBuf);
    kv->write = (struct kv_write){0};
}

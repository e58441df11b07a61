/* Computes Hash and HashKV (bbolt.md "Hash RPC", "HashKV at revision R") in slices, on any thread. It reads only a
 * view, which has the compact revision and log position that match its records.
 *
 * Up to the compact revision C, HashKV includes a record only if it is its key's newest as of R. So a first pass notes
 * each key's newest revision (by a 128-bit hash of the key, 32 bytes per key), and a second pass hashes. If no key
 * exists at R, etcd hashes every record that its compaction left. kedge may not have deleted the others yet, so it
 * repeats the first pass up to C to identify those records. */
#include "base/crc32c.h"
#include "base/hash128.h"
#include "base/text/json_field.h"
#include "kv/kv_impl.h"
#include "kv/mvcc/compact_hash.h"
#include "kv/mvcc/view.h"

#include <stdlib.h>

enum pass { PASS_BEGIN, PASS_NOTE, PASS_HASH, PASS_TABLES, PASS_DONE };

struct note {
    uint64_t hash[2];
    int64_t main; /* -1 = free slot */
    uint32_t sub;
    bool live;
};

struct kv_hash {
    enum kv_hash_kind kind;
    struct backend_read *view;
    enum pass pass;
    size_t budget;
    int error;
    struct kv_hash_result result;
    int64_t revision; /* R */
    int64_t compact;  /* C */
    bool revision_given;
    struct buffer cursor; /* the key at which the scan resumes */
    bool stopped;         /* the last scan ran out of budget */
    unsigned table;       /* KV_HASH_ALL: position in hashed_tables */

    struct compact_hash_job compaction; /* all the state of KV_HASH_COMPACTION */

    struct note *notes;
    size_t mask, count, kept;
    int64_t note_to; /* the first pass stops here: at R, or at C if no key exists at R */
};

struct kv_hash *kv_hash_new(enum kv_hash_kind kind, int64_t revision, struct backend_read *view)
{
    struct kv_hash *hash = mem_zalloc(sizeof *hash);
    hash->kind = kind;
    hash->view = view;
    hash->revision = revision;
    return hash;
}

struct kv_hash *kv_compact_hash(struct kv *kv, struct backend_read *view)
{
    struct kv_hash *hash = kv_hash_new(KV_HASH_COMPACTION, 0, view);
    compact_hash_begin(kv, &hash->compaction);
    hash->compaction.view = view;
    return hash;
}

void kv_hash_free(struct kv_hash *hash)
{
    compact_hash_end(&hash->compaction);
    buffer_free(&hash->cursor);
    free(hash->notes);
    free(hash);
}

struct kv_hash_result kv_hash_result(const struct kv_hash *hash)
{
    return hash->result;
}

/* --- the newest revision of each key ------------------------------------------------------------------------------ */

static struct note *note_slot(const struct kv_hash *hash, const uint64_t key[2])
{
    size_t at = key[0] & hash->mask;
    while (hash->notes[at].main >= 0 && (hash->notes[at].hash[0] != key[0] || hash->notes[at].hash[1] != key[1])) {
        at = (at + 1) & hash->mask;
    }
    return &hash->notes[at];
}

static void notes_resize(struct kv_hash *hash, size_t mask)
{
    struct note *old = hash->notes;
    size_t old_count = old == NULL ? 0 : hash->mask + 1;
    hash->notes = mem_alloc((mask + 1) * sizeof hash->notes[0]);
    hash->mask = mask;
    for (size_t i = 0; i <= mask; i++) {
        hash->notes[i].main = -1;
    }
    for (size_t i = 0; i < old_count; i++) {
        if (old[i].main >= 0) {
            *note_slot(hash, old[i].hash) = old[i];
        }
    }
    free(old);
}

static void notes_forget(struct kv_hash *hash)
{
    free(hash->notes);
    hash->notes = NULL;
    hash->mask = hash->count = hash->kept = 0;
}

static void note_row(struct kv_hash *hash, struct bytes key, struct revision revision, bool tombstone)
{
    struct note fresh = {.main = revision.main, .sub = (uint32_t)revision.sub, .live = !tombstone};
    hash128(key, fresh.hash);
    if (hash->notes == NULL || hash->count * 4 > hash->mask * 3) {
        notes_resize(hash, hash->notes == NULL ? 4095 : hash->mask * 2 + 1);
    }
    struct note *note = note_slot(hash, fresh.hash);
    bool was_kept = note->main >= 0 && note->live;
    hash->count += note->main < 0;
    hash->kept += (size_t)fresh.live - (size_t)was_kept;
    *note = fresh;
}

/* Is this record its key's newest as of note_to, and not a tombstone? */
static bool row_kept(const struct kv_hash *hash, struct bytes key, struct revision revision)
{
    uint64_t h[2];
    if (hash->notes == NULL) {
        return false;
    }
    hash128(key, h);
    const struct note *note = note_slot(hash, h);
    return note->main == revision.main && note->sub == (uint64_t)revision.sub && note->live;
}

/* --- scanning ----------------------------------------------------------------------------------------------------- */

static void feed(struct kv_hash *hash, struct bytes b)
{
    hash->result.hash = crc32c(hash->result.hash, b.data, b.len);
}

/* Charges the budget for one record. True if it is used up: the next step resumes at this key. */
static bool used_up(struct kv_hash *hash, struct bytes key)
{
    if (hash->budget > 0) {
        hash->budget--;
        return false;
    }
    hash->cursor.len = 0;
    buffer_append(&hash->cursor, key.data, key.len);
    hash->stopped = true;
    return true;
}

/* KV_DONE if the table ended or the visitor stopped the scan, and KV_MORE if the budget ran out. */
static int scan(struct kv_hash *hash, enum backend_table table,
                bool (*visit)(void *arg, struct bytes key, struct bytes value))
{
    struct buffer from = hash->cursor;
    hash->cursor = (struct buffer){0};
    hash->stopped = false;
    int error = backend_scan(hash->view, table, buffer_bytes(&from), visit, hash);
    buffer_free(&from);
    if (error != 0 || hash->error != 0) {
        return error != 0 ? error : hash->error;
    }
    return hash->stopped ? KV_MORE : KV_DONE;
}

static bool read_key(struct kv_hash *hash, struct bytes key, struct revision *revision, bool *tombstone)
{
    if (row_revision_get(key, revision, tombstone) != 0) {
        hash->error = ERR_CORRUPT_DATA;
        return false;
    }
    return true;
}

static bool read_row(struct kv_hash *hash, struct bytes value, struct row_fields *fields)
{
    if (row_decode(value, fields) != 0) {
        hash->error = ERR_CORRUPT_DATA;
        return false;
    }
    return true;
}

static bool visit_note(void *arg, struct bytes key, struct bytes value)
{
    struct kv_hash *hash = arg;
    struct revision revision;
    struct row_fields fields;
    bool tombstone;
    if (used_up(hash, key) || !read_key(hash, key, &revision, &tombstone) || revision.main > hash->note_to ||
        !read_row(hash, value, &fields)) {
        return false;
    }
    note_row(hash, fields.key, revision, tombstone);
    return true;
}

static bool visit_hash(void *arg, struct bytes key, struct bytes value)
{
    struct kv_hash *hash = arg;
    struct revision revision;
    struct row_fields fields;
    bool tombstone;
    if (used_up(hash, key) || !read_key(hash, key, &revision, &tombstone) || revision.main > hash->revision) {
        return false;
    }
    if (revision.main <= hash->compact) {
        if (!read_row(hash, value, &fields)) {
            return false;
        }
        if (!row_kept(hash, fields.key, revision)) {
            return true;
        }
    }
    if (revision.main == hash->compact && tombstone) {
        return true;
    }
    feed(hash, key);
    feed(hash, value);
    return true;
}

/* --- the start of HashKV ------------------------------------------------------------------------------------------ */

static int begin_kv(struct kv_hash *hash)
{
    int error = kv_view_compact(hash->view, &hash->compact);
    error = error != 0 ? error : kv_view_revision(hash->view, hash->compact, &hash->result.current_revision);
    if (error != 0) {
        return error;
    }
    if (hash->revision > 0 && hash->revision < hash->compact) {
        return ERR_COMPACTED;
    }
    if (hash->revision > hash->result.current_revision) {
        return ERR_FUTURE_REV;
    }
    hash->revision = hash->revision == 0 ? hash->result.current_revision : hash->revision;
    hash->result.compact_revision = hash->compact;
    hash->result.hash_revision = hash->revision;
    feed(hash, bytes_str("key"));
    hash->pass = hash->compact > 0 ? PASS_NOTE : PASS_HASH;
    hash->note_to = hash->revision;
    return 0;
}

/* --- all tables --------------------------------------------------------------------------------------------------- */

/* Sorted by name, like bbolt's buckets. */
static const enum backend_table hashed_tables[] = {
    BACKEND_ALARM, BACKEND_AUTH,  BACKEND_AUTH_ROLES, BACKEND_AUTH_USERS,      BACKEND_CLUSTER,
    BACKEND_KEY,   BACKEND_LEASE, BACKEND_MEMBERS,    BACKEND_MEMBERS_REMOVED, BACKEND_META,
};
#define HASHED_TABLES (sizeof hashed_tables / sizeof hashed_tables[0])

static bool visit_all(void *arg, struct bytes key, struct bytes value)
{
    struct kv_hash *hash = arg;
    if (used_up(hash, key)) {
        return false;
    }
    bool skipped = hashed_tables[hash->table] == BACKEND_META &&
                   (bytes_equal(key, bytes_str("consistent_index")) || bytes_equal(key, bytes_str("term")) ||
                    bytes_equal(key, bytes_str("storageVersion")));
    if (!skipped) {
        feed(hash, key);
        feed(hash, value);
    }
    return true;
}

static int step_tables(struct kv_hash *hash)
{
    while (hash->table < HASHED_TABLES) {
        enum backend_table table = hashed_tables[hash->table];
        if (hash->cursor.len == 0) {
            feed(hash, bytes_str(backend_table_name(table)));
        }
        int progress = scan(hash, table, visit_all);
        if (progress != KV_DONE) {
            return progress;
        }
        hash->table++;
    }
    return KV_DONE;
}

/* --- steps -------------------------------------------------------------------------------------------------------- */

static int step(struct kv_hash *hash)
{
    if (hash->kind == KV_HASH_COMPACTION) {
        int progress = compact_hash_step(&hash->compaction, hash->budget);
        hash->result.hash = hash->compaction.hash;
        return progress;
    }
    if (hash->pass == PASS_BEGIN) {
        hash->pass = PASS_TABLES;
        int error = hash->kind == KV_HASH_ALL ? kv_view_revision(hash->view, 0, &hash->result.current_revision)
                                              : begin_kv(hash);
        if (error != 0) {
            return error;
        }
    }
    while (hash->pass == PASS_NOTE) {
        int progress = scan(hash, BACKEND_KEY, visit_note);
        if (progress != KV_DONE) {
            return progress;
        }
        if (hash->kept > 0 || hash->note_to <= hash->compact) {
            hash->pass = PASS_HASH;
        } else {
            notes_forget(hash);
            hash->note_to = hash->compact;
            hash->result.bare = true;
        }
    }
    if (hash->pass == PASS_HASH) {
        return scan(hash, BACKEND_KEY, visit_hash);
    }
    return hash->pass == PASS_TABLES ? step_tables(hash) : KV_DONE;
}

int kv_hash_step(struct kv_hash *hash, size_t budget)
{
    hash->budget = budget;
    int progress = step(hash);
    if (progress == KV_DONE) {
        hash->pass = PASS_DONE;
    }
    return progress;
}

static struct kv_hash_result left_by(const struct kv *kv, const struct compact_hash *compaction)
{
    return (struct kv_hash_result){.hash = compaction->hash,
                                   .compact_revision = compaction->compact_revision,
                                   .hash_revision = compaction->revision,
                                   .current_revision = kv->revision,
                                   .bare = compaction->bare};
}

/* As in etcd, the cache is searched before the revision is validated. So a finished compaction's hash is returned even
 * if its revision has since been compacted, and revision 0 is looked up literally. */
int kv_hash_cached(const struct kv *kv, int64_t revision, struct kv_hash_result *result)
{
    for (size_t i = 0; i < kv->compactions.hash_count; i++) {
        const struct compact_hash *cached = &kv->compactions.hashes[i];
        if (cached->revision == revision) {
            *result = left_by(kv, cached);
            return 0;
        }
    }
    if (revision > 0 && revision < kv->compact_revision) {
        return ERR_COMPACTED;
    }
    return revision > kv->revision ? ERR_FUTURE_REV : ERR_ABSENT;
}

size_t kv_compact_hashes(const struct kv *kv, int64_t after, struct kv_hash_result *out, size_t capacity)
{
    size_t count = 0;
    for (size_t i = kv->compactions.hash_count; i > 0 && count < capacity; i--) {
        const struct compact_hash *cached = &kv->compactions.hashes[i - 1];
        if (cached->revision > after) {
            out[count++] = left_by(kv, cached);
        }
    }
    return count;
}

bool kv_parse_hash_response(struct bytes page, struct kv_hash_result *out)
{
    struct arena arena = {0};
    *out = (struct kv_hash_result){
        .hash = (uint32_t)json_field_integer(page, "hash", &arena),
        .compact_revision = json_field_integer(page, "compact_revision", &arena),
        .hash_revision = json_field_integer(page, "hash_revision", &arena),
        .current_revision = json_field_integer(json_field(page, "header", &arena), "revision", &arena),
    };
    arena_free(&arena);
    return out->current_revision > 0;
}

/* Builds the index from the backend's records at startup. Two threads may share the work (struct backend_rows): one
 * decodes and validates each record, and the other adds its change to the index. The loader's hash table is far
 * larger than the CPU caches, so its slots are prefetched.
 *
 * If there is an index cache (kv/recovery/index_cache_load.h), records are only validated and counted, and the cache
 * is used if it matches them exactly. */
#include "kv/recovery/load.h"
#include "base/check.h"
#include "base/containers/array.h"
#include "kv/kv_impl.h"
#include "kv/recovery/index_cache_load.h"

#include <stdlib.h>

enum { NOTES = 64, AHEAD = 16, NOTE_KEY_BYTES = 96 };

/* A key that refers to a lease. It is attached later, when the leases are loaded. */
struct attachment {
    struct index_key *key;
    int64_t main;
    int64_t lease;
};

/* The summary of a record that the index needs. */
struct note {
    struct index_change change;
    int64_t lease;
    uint64_t hash;
    size_t key_len;
    const uint8_t *long_key; /* points into the record; NULL = the key is copied into `key` */
    uint8_t key[NOTE_KEY_BYTES];
};

struct kv_rows {
    struct index_loader *loader; /* NULL after load_index */
    bool counting;
    struct index_digest digest; /* of all records */
    struct index_cache *cache;  /* NULL = none */
    struct interrupted_compaction begun;
    bool expects;
    struct index_digest expected; /* the state machine's digest, for kv_rows_again */
    struct attachment *attachments;
    size_t attachment_count, attachment_capacity;
    struct note notes[NOTES]; /* buffered by kv_rows_add */
    size_t noted;
    struct backend_rows reader;
    int64_t last_main;
    uint64_t count;
    const char *wrong;
};

struct kv_rows *kv_rows_new(void)
{
    struct kv_rows *rows = mem_zalloc(sizeof *rows);
    rows->loader = index_load_begin();
    return rows;
}

struct kv_rows *kv_rows_count(void)
{
    struct kv_rows *rows = kv_rows_new();
    rows->counting = true;
    return rows;
}

void kv_rows_from_cache(struct kv_rows *rows, struct index_cache *cache)
{
    CHECK(rows->counting && rows->cache == NULL);
    rows->cache = cache;
}

struct kv_rows *kv_rows_again(const struct kv *kv)
{
    struct kv_rows *rows = kv_rows_count();
    /* An interrupted compaction has deleted records that the digest still includes, so there is no comparison. */
    rows->expects = kv->compactions.count == 0;
    rows->expected = kv->stored_digest;
    return rows;
}

const char *kv_rows_wrong(const struct kv_rows *rows)
{
    bool unlike = rows->expects && !index_digest_same(&rows->digest, &rows->expected);
    return rows->wrong != NULL ? rows->wrong : unlike ? "the records of table key do not match the index cache" : NULL;
}

void kv_rows_free(struct kv_rows *rows)
{
    if (rows != NULL) {
        if (rows->loader != NULL) {
            index_free(index_load_end(rows->loader));
        }
        index_cache_free(rows->cache);
        interrupted_compaction_free(&rows->begun);
        free(rows->attachments);
        free(rows);
    }
}

static void attachment_add(struct kv_rows *rows, struct index_key *key, int64_t main, int64_t lease)
{
    ARRAY_MAKE_ROOM(rows->attachments, rows->attachment_count, rows->attachment_capacity, 64);
    rows->attachments[rows->attachment_count++] = (struct attachment){key, main, lease};
}

static void take_note(struct kv_rows *rows, struct index_loader *loader, const struct note *note)
{
    struct bytes name = bytes_of(note->long_key != NULL ? note->long_key : note->key, note->key_len);
    struct index_key *key = index_load_add(loader, name, note->hash, &note->change);
    if (note->lease != 0 && index_change_live(&note->change)) {
        attachment_add(rows, key, note->change.main, note->lease);
    }
}

static void take_notes(void *arg, const void *notes, size_t count)
{
    struct kv_rows *rows = arg;
    struct index_loader *loader = rows->loader; /* read once: the other thread keeps writing to this cache line */
    const struct note *note = notes;
    for (size_t i = 0; i < count && i < AHEAD; i++) {
        index_load_expect(loader, note[i].hash);
    }
    for (size_t i = 0; i < count; i++) {
        if (i + AHEAD < count) {
            index_load_expect(loader, note[i + AHEAD].hash);
        }
        take_note(rows, loader, &note[i]);
    }
}

static void note_key(struct note *note, struct bytes key, uint64_t hash, const struct index_change *change,
                     int64_t lease)
{
    note->change = *change;
    note->lease = lease;
    note->hash = hash;
    note->key_len = key.len;
    note->long_key = key.len > NOTE_KEY_BYTES ? key.data : NULL;
    if (note->long_key == NULL) {
        memcpy(note->key, key.data, key.len);
    }
}

/* etcdutl's revision bump leaves a put with an empty value. It is indexed under the empty key, which no request can
 * name. Compaction and hashes treat it like any other record. */
static void name_bump(struct row_fields *fields, int64_t main)
{
    fields->create_revision = fields->mod_revision = main;
    fields->version = 1;
}

const char *load_validate(struct bytes key, struct bytes value, struct row_fields *fields, struct index_change *change)
{
    struct revision revision;
    bool tombstone;
    if (row_revision_get(key, &revision, &tombstone) != 0 || revision.sub > UINT32_MAX) {
        return "a key in table key is not a valid revision";
    }
    int error = row_decode(value, fields);
    bool bump = error == 0 && value.len == 0 && !tombstone;
    if (bump) {
        name_bump(fields, revision.main);
    }
    if (error != 0 || (!tombstone && (fields->mod_revision != revision.main || fields->create_revision <= 0 ||
                                      fields->version <= 0))) {
        return "a record in table key does not match its revision";
    }
    *change = (struct index_change){
        .main = revision.main,
        .sub = (uint32_t)revision.sub,
        .created = tombstone ? 0 : fields->create_revision,
        .version = tombstone ? 0 : fields->version,
        .len = (uint32_t)value.len,
    };
    return NULL;
}

static bool summarize_record(void *arg, struct bytes key, struct bytes value, void *note)
{
    struct kv_rows *rows = arg;
    struct row_fields fields;
    struct index_change change;
    rows->count++;
    if (rows->wrong != NULL || (rows->wrong = load_validate(key, value, &fields, &change)) != NULL) {
        return false;
    }
    uint64_t hash = index_hash(fields.key);
    index_digest_add(&rows->digest, hash, &change);
    rows->last_main = change.main;
    if (!rows->counting) {
        note_key(note, fields.key, hash, &change, fields.lease);
    }
    return !rows->counting;
}

const struct backend_rows *kv_rows_reader(struct kv_rows *rows)
{
    rows->reader = (struct backend_rows){
        .look = summarize_record, .take = take_notes, .arg = rows, .note_bytes = sizeof(struct note)};
    return &rows->reader;
}

static void flush_notes(struct kv_rows *rows)
{
    take_notes(rows, rows->notes, rows->noted);
    rows->noted = 0;
}

void kv_rows_add(struct kv_rows *rows, struct bytes key, struct bytes value)
{
    const struct note *note = &rows->notes[rows->noted];
    if (summarize_record(rows, key, value, &rows->notes[rows->noted])) {
        rows->noted++;
        if (rows->noted == NOTES || note->long_key != NULL) {
            flush_notes(rows);
        }
    }
}

const char *load_wrong(const struct kv_rows *rows)
{
    return rows->wrong;
}

uint64_t load_count(const struct kv_rows *rows)
{
    return rows->count;
}

int64_t load_last_main(const struct kv_rows *rows)
{
    return rows->cache != NULL ? rows->cache->last_main : rows->last_main;
}

/* Does the cache match the backend? Both digests are taken without the changes of an interrupted compaction. */
static bool matches_backend(const struct kv_rows *rows, struct index_digest expected,
                            const struct compaction_progress *drops)
{
    struct index_digest left = rows->cache->digest;
    index_digest_part(&left, &rows->begun.from.digest);
    index_digest_part(&expected, &drops->digest);
    return index_digest_same(&left, &expected);
}

/* The digests do not show whether the cache has already dropped changes whose records the interrupted compaction has
 * not deleted yet. Nothing would ever delete those records. */
static bool knows_all_records(const struct kv_rows *rows, struct backend_read *read)
{
    const struct interrupted_compaction *begun = &rows->begun;
    uint64_t known = index_revisions(rows->cache->index);
    const struct drop *drop;
    for (size_t i = 0; (drop = compact_deletes_at(&begun->drops, i)) != NULL; i++) {
        known += revision_compare(drop_revision(drop), begun->from.deleted) > 0;
    }
    return known >= backend_count(read, BACKEND_KEY);
}

bool load_from_cache(struct kv_rows *rows, struct backend_read *read, int64_t finished, uint64_t index)
{
    struct index_cache *cache = rows->cache;
    struct index_digest expected = rows->digest;
    struct compaction_progress drops = {0};
    bool known =
        cache != NULL && rows->wrong == NULL && (rows->count > 0 || index_digest_read(read, index, &expected, &drops));
    if (known && index_cache_catch_up(cache, read, finished, &drops, &rows->begun) &&
        matches_backend(rows, expected, &drops) && (drops.revision == 0 || knows_all_records(rows, read))) {
        return true;
    }
    index_cache_free(cache);
    interrupted_compaction_free(&rows->begun);
    rows->cache = NULL;
    return false;
}

struct interrupted_compaction *load_begun(struct kv_rows *rows)
{
    return rows->begun.from.revision == 0 ? NULL : &rows->begun;
}

const struct index_cache *load_cache(const struct kv_rows *rows)
{
    return rows->cache;
}

bool load_again(struct kv_rows *rows)
{
    if (!rows->counting || rows->cache != NULL || rows->wrong != NULL) {
        return false;
    }
    rows->counting = false;
    rows->digest = (struct index_digest){0};
    rows->count = 0;
    return true;
}

struct index *load_index(struct kv_rows *rows)
{
    if (rows->cache != NULL) {
        return index_cache_take(rows->cache);
    }
    CHECK(rows->loader != NULL);
    flush_notes(rows);
    struct index *index = index_load_end(rows->loader);
    rows->loader = NULL;
    return index;
}

struct index_digest load_digest(const struct kv_rows *rows)
{
    return rows->cache != NULL ? rows->cache->digest : rows->digest;
}

/* A key whose lease does not exist keeps its value, as in etcd, which only logs it. */
void load_attach(const struct kv_rows *rows, struct lease_table *leases)
{
    if (rows->cache != NULL) {
        index_cache_attach_leases(rows->cache, leases);
    }
    for (size_t i = 0; i < rows->attachment_count; i++) {
        const struct attachment *a = &rows->attachments[i];
        if (a->key->newest.main == a->main && index_change_live(&a->key->newest)) {
            a->key->leased = true;
            lease_attach(leases, a->lease, index_key_bytes(a->key));
        }
    }
}

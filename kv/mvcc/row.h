/* A record (struct row) of table `key`: one change of one key, as stored in the backend and sent in watch events. It is
 * encoded once, at apply, in the memory of its batch; readers find it there until the batch is committed.
 *
 * Its key is the revision (backend.md, "key"): 17 bytes `main i64 BE | '_' | sub i64 BE` for a put, followed by a 't'
 * for a tombstone. Its value is a mvccpb.KeyValue with the fields in ascending order and zero fields omitted; a
 * tombstone's has only the key. Two members that applied the same log hold the same bytes. */
#ifndef KV_MVCC_ROW_H
#define KV_MVCC_ROW_H

#include "base/arena.h"
#include "base/bytes.h"

#define ROW_REVISION_MAX 18

/* The position of a change in the MVCC history: `main` numbers the transaction, and `sub` the change within it. */
struct revision {
    int64_t main;
    int64_t sub;
};

static inline int revision_compare(struct revision a, struct revision b)
{
    return a.main != b.main ? (a.main < b.main ? -1 : 1) : (a.sub > b.sub) - (a.sub < b.sub);
}

/* Writes the record's key into out (ROW_REVISION_MAX bytes); returns 17 or 18. */
size_t row_revision_put(uint8_t *out, struct revision revision, bool tombstone);
/* Parses a record's key: 0, or ERR_CORRUPT_DATA if it is not a valid revision key. */
int row_revision_get(struct bytes in, struct revision *revision, bool *tombstone);

/* Immutable, because the store thread reads it too. */
struct row {
    uint32_t len;                 /* of data */
    uint32_t key_offset, key_len; /* the user's key inside data */
    struct revision revision;
    uint8_t revision_len; /* 17, or 18 = tombstone */
    uint8_t revision_bytes[ROW_REVISION_MAX];
    uint8_t data[]; /* the KeyValue */
};

static inline bool row_tombstone(const struct row *row)
{
    return row->revision_len == ROW_REVISION_MAX;
}

static inline struct bytes row_bytes(const struct row *row)
{
    return bytes_of(row->data, row->len);
}

static inline struct bytes row_key(const struct row *row)
{
    return bytes_of(row->data + row->key_offset, row->key_len);
}

/* The decoded fields of a KeyValue. key and value point into the encoded bytes. */
struct row_fields {
    struct bytes key, value;
    int64_t create_revision, mod_revision, version, lease;
};

/* Length of the KeyValue that row_encode writes. */
size_t row_size(const struct row_fields *fields);
size_t row_encode(uint8_t *out, const struct row_fields *fields);
/* Decodes a KeyValue: 0 or ERR_CORRUPT_DATA. Accepts any valid protobuf encoding, and skips unknown fields. */
int row_decode(struct bytes in, struct row_fields *fields);

/* Encodes a record in the arena. For a put, mod_revision must equal revision.main. A tombstone uses only the key. */
struct row *row_new(struct arena *arena, struct revision revision, bool tombstone, const struct row_fields *fields);

#endif

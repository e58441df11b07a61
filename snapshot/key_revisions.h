/* Tracks the newest revision of each key during a scan of the `key` bucket. Keys are stored as 128-bit hashes, so a
 * million keys take 32 MB. */
#ifndef SNAPSHOT_KEY_REVISIONS_H
#define SNAPSHOT_KEY_REVISIONS_H

#include "base/bytes.h"

struct key_revision {
    uint64_t hash[2]; /* hash[1] is 0 only in a free slot */
    uint64_t main;
    uint32_t sub;
    bool live;
};

enum { KEY_REVISIONS_QUEUE = 16 };

/* A zeroed struct is empty. */
struct key_revisions {
    struct key_revision *slots;
    size_t mask, used;
    size_t live; /* keys that are not deleted; valid after key_revisions_finish */
    /* Records whose slots are being prefetched into the CPU cache. */
    struct key_revision queue[KEY_REVISIONS_QUEUE];
    unsigned first, queued;
};

/* Adds a record, whose key is a revision of 17 or 18 bytes (kv/mvcc/row.h). A value that is not a KeyValue counts as
 * one with an empty key. */
void key_revisions_add(struct key_revisions *notes, struct bytes revision, struct bytes value);
/* Call this after the last record. */
void key_revisions_finish(struct key_revisions *notes);
/* Is this record its key's newest revision, and not a tombstone? */
bool key_revisions_is_newest(const struct key_revisions *notes, struct bytes revision, struct bytes value);
bool key_revisions_is_tombstone(struct bytes revision);
void key_revisions_free(struct key_revisions *notes);

/* Extracts the key (field 1) of an encoded KeyValue. False if `value` is not a KeyValue. */
bool key_revisions_key(struct bytes value, struct bytes *key);

#endif

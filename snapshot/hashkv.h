/* Computes HashKV over a file (bbolt.md "HashKV at revision R"), as `etcdutl hashkv` does. The first pass finds each
 * key's newest revision and the compaction revision. The second hashes the same records as a member would. Memory:
 * 32 to 64 bytes per key. Any thread. */
#ifndef SNAPSHOT_HASHKV_H
#define SNAPSHOT_HASHKV_H

#include "snapshot/input.h"

struct snapshot_hashkv {
    uint32_t hash;
    int64_t revision, compact_revision; /* compact_revision -1 = never compacted */
    char reason[1100];                  /* the error message; "" for ERR_COMPACTED and ERR_FUTURE_REV */
    int error_number;                   /* errno, if the file cannot be opened */
    bool no_database;
};

/* keys: for an encrypted file, or NULL. revision 0 = the latest. 0, ERR_COMPACTED, ERR_FUTURE_REV or a read error. */
int snapshot_hashkv(const char *path, const struct age_keys *keys, int64_t revision, struct snapshot_hashkv *out);

#endif

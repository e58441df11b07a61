/* A state machine on a store in memory, for tests: requests go in as log entries and come out applied. */
#ifndef TESTS_SUPPORT_KV_FIXTURE_H
#define TESTS_SUPPORT_KV_FIXTURE_H

#include "kv/kv.h"
#include "kv/mvcc/response.h"

struct kv_fixture_logged {
    enum kv_entry_type type;
    uint64_t term;
    struct bytes data; /* heap */
};

struct kv_fixture {
    struct kv_config config;
    struct backend *backend;
    struct kv *kv;
    struct arena arena;            /* of requests and answers; emptied by kv_fixture_forget */
    struct kv_apply apply;         /* the last one */
    size_t budget;                 /* of each step; 0 = KV_BUDGET */
    size_t defer_above_bytes;      /* of each entry; its response is completed with kv_fixture_complete */
    struct auth_who who;           /* who proposes what comes next; name NULL = nobody has said */
    uint64_t index, term;          /* of the last entry */
    int64_t wall_s;                /* 0 = nothing notes the time */
    bool late;                     /* kv_apply.late */
    struct kv_fixture_logged *log; /* all entries so far */
    size_t log_count, log_capacity;
};

void kv_fixture_open(struct kv_fixture *bed, const struct kv_config *config);
void kv_fixture_close(struct kv_fixture *bed);
/* Frees what was answered. */
void kv_fixture_forget(struct kv_fixture *bed);
/* Makes all that is applied durable, batch by batch. */
void kv_fixture_commit(struct kv_fixture *bed);
/* A crash: all commits so far are kept but the last `lost`. bed->index becomes what the store says. */
void kv_fixture_crash(struct kv_fixture *bed, size_t lost);
/* After it: what the log has beyond the store's position is applied again, with nobody waiting. */
void kv_fixture_replay(struct kv_fixture *bed);

/* Applies one entry: the answer (NULL with an error) and its error in *error. */
ProtobufCMessage *kv_fixture_entry(struct kv_fixture *bed, enum kv_entry_type type, struct bytes data, int *error);
ProtobufCMessage *kv_fixture_apply(struct kv_fixture *bed, Etcdserverpb__InternalRaftRequest *request, int *error);

/* The response as a client decodes it, with its deferred reads. */
ProtobufCMessage *kv_fixture_complete(struct kv_fixture *bed, ProtobufCMessage *response,
                                      const struct kv_deferred *deferred);
/* Resolves and reads a started response in small steps, checks its length and ends it. The bytes are in the arena. */
struct bytes kv_fixture_encode(struct kv_fixture *bed, struct kv_response *response);

/* Short ways. Keys and values are C strings, or bytes. */
ProtobufCBinaryData kv_fixture_bytes(const char *text);
Etcdserverpb__PutResponse *kv_fixture_put(struct kv_fixture *bed, const char *key, const char *value, int64_t lease);
int64_t kv_fixture_delete(struct kv_fixture *bed, const char *key, ProtobufCBinaryData end); /* deleted */
Etcdserverpb__TxnResponse *kv_fixture_txn(struct kv_fixture *bed, Etcdserverpb__TxnRequest *txn, int *error);
int kv_fixture_compact(struct kv_fixture *bed, int64_t revision);
/* Physical compaction to its end, hash included. */
void kv_fixture_compact_run(struct kv_fixture *bed);
Etcdserverpb__RangeRequest *kv_fixture_range_request(struct kv_fixture *bed, const char *key, ProtobufCBinaryData end);
/* The encoded kvs decoded again, with count and more; the length is checked. Resolved and read in small steps. */
Etcdserverpb__RangeResponse *kv_fixture_range(struct kv_fixture *bed, const Etcdserverpb__RangeRequest *request,
                                              int *error);
/* kv_range_resolve and kv_range_read, which prefetch records that are not in memory and then return KV_MORE. */
int kv_fixture_resolve(struct kv_range *range, size_t budget);
int kv_fixture_read(struct kv_range *range, uint8_t *out, size_t cap, size_t *n);
/* HashKV by a job over a view, or from the cache. */
int kv_fixture_hashkv(struct kv_fixture *bed, int64_t revision, struct kv_hash_result *result);

#endif

/* A load program for anything that speaks etcd's API: the same requests to kedge and to etcd. One thread, one loop; so
 * many clients at a time, each with one call under way (closed loop), or a fixed rate of calls (open loop, where
 * waiting for a slow server counts as latency). */
#ifndef TESTS_BENCH_LOAD_LOAD_H
#define TESTS_BENCH_LOAD_LOAD_H

#include "base/net/tls/tls.h"
#include "base/random.h"
#include "grpc/client/client.h"
#include <stdio.h>

enum bench_kind {
    BENCH_PUT,
    BENCH_GET,
    BENCH_MIX,
    BENCH_TXN,
    BENCH_FILL,
    BENCH_LEASE,
};

struct bench_options {
    const char *const *endpoints;
    struct tls *tls; /* for https endpoints */
    enum bench_kind kind;
    unsigned connections, clients;
    uint64_t keys, key_from;
    size_t value_bytes;
    uint64_t total;         /* calls in all; 0 = until the time is over */
    double seconds;         /* 0 = until total */
    double rate;            /* calls a second, open loop; 0 = closed */
    unsigned write_percent; /* of a mix */
    unsigned batch;         /* of a fill: puts a txn, 1 = no txn */
    int64_t ttl_s;          /* of a lease */
    uint64_t seed;
    FILE *times;       /* gets a line for each call; NULL = none */
    const char *token; /* that every call bears; NULL = none */
};

struct bench_result {
    uint64_t calls, errors;
    double seconds;
    struct histogram *latency;
    char error[256]; /* the first one */
};

/* --- latencies: 1 us to 70 s in steps of 1 % ---------------------------------------------------------------------- */
struct histogram;
struct histogram *histogram_new(void);
void histogram_add(struct histogram *h, uint64_t ns);
uint64_t histogram_quantile(const struct histogram *h, double q); /* ns */
void histogram_free(struct histogram *h);

/* Ends before its time when bench_stop is set, as SIGTERM does: no call is begun then, those under way are waited
 * for. */
extern volatile bool bench_stop;
void bench_calls(const struct bench_options *options, struct bench_result *result);

/* Requests in protobuf encoding, appended to out. */
void bench_put_request(struct buffer *out, uint64_t key, size_t value_bytes, struct random *random);
/* A txn that puts `count` keys from `key` on. */
void bench_puts_request(struct buffer *out, uint64_t key, unsigned count, size_t value_bytes, struct random *random);
void bench_lease_request(struct buffer *out, int64_t ttl_s);
void bench_range_request(struct buffer *out, uint64_t key);
void bench_txn_request(struct buffer *out, uint64_t key, size_t value_bytes, struct random *random);

#endif

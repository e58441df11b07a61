/* The cluster of the self-repair tests. It records what its members report. Each test program has its own copy. */
#ifndef TESTS_UNIT_CORE_REPAIR_REPAIR_CLUSTER_H
#define TESTS_UNIT_CORE_REPAIR_REPAIR_CLUSTER_H

#include "core/health/diagnosis.h"
#include "core/health/vitals.h"
#include "core/member/history_file.h"
#include "core/repair/repair.h"
#include "core/repair/repair_service.h"
#include "kv/cluster/members_json.h"
#include "kv/cluster/provenance.h"
#include "raft/codec.h"
#include "tests/support/cluster_fixture.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define SILENCE_MS ((uint64_t)CORE_REPLACE_SILENCE * 1000)
#define CHECK_MS 5000
#define CORRUPT ETCDSERVERPB__ALARM_TYPE__CORRUPT

static struct cluster_fixture c;
static struct {
    unsigned damage[CORE_DAMAGE_LOST_ENTRIES + 1], outcomes[CORE_REPAIR_HASH_DIFFERS_AGAIN + 1];
} reported[CLUSTER_FIXTURE_MAX];
static enum { AS_KEDGE, AS_ETCD, AS_OTHER_HISTORY } responds[CLUSTER_FIXTURE_MAX];
static unsigned member_lists, hash_requests, replies_from_watched;
static bool refuse_hashes;
static uint64_t watched;
static void (*attach_network)(struct core_fixture *bed);

static inline struct kv_hash_result hash_of(struct core_fixture *bed, int64_t revision, int *error)
{
    struct kv_hash_result result = {0};
    *error = kv_hash_cached(bed->kv, revision, &result);
    *error = *error == ERR_ABSENT ? memory_backend_hash(bed->backend, revision, &result) : *error;
    return result;
}

static inline const char *hash_response(struct core_fixture *bed, const struct kv_hash_result *result)
{
    char *json = arena_printf(&bed->arena, "%s", core_hash_response(bed->core, result, &bed->arena));
    if (responds[bed->id - 1] == AS_ETCD) {
        memcpy(strstr(json, ",\"kedge\""), "}", 2);
    } else if (responds[bed->id - 1] == AS_OTHER_HISTORY) {
        char *digit = strstr(json, "\"history\":\"") + strlen("\"history\":\"");
        *digit = *digit == '1' ? '2' : '1';
    }
    return json;
}

static inline bool page(struct core_fixture *bed, struct core_peer_call *call)
{
    int error;
    member_lists += strcmp(call->path, "/members") == 0;
    if (strcmp(call->path, "/members/hashkv") != 0) {
        return false;
    }
    const struct kv_hash_result r = hash_of(bed, memory_peer_hash_revision(call->body, &bed->arena), &error);
    hash_requests++;
    call->status = error == 0 && !refuse_hashes ? 200 : 400;
    call->response = bytes_str(hash_response(bed, &r));
    return true;
}

static inline void damaged(struct core_env *env, enum core_damage damage, const char *reason)
{
    assert_true(strlen(reason) > 0);
    reported[container_of(env, struct core_fixture, env)->id - 1].damage[damage]++;
}

static inline void healed(void *arg, enum core_repair_outcome outcome)
{
    reported[((struct core_fixture *)arg)->id - 1].outcomes[outcome]++;
}

static inline void attach(struct core_fixture *bed)
{
    attach_network(bed);
    bed->env.damaged = damaged;
}

static inline bool count_replies(const struct raft_message *message)
{
    replies_from_watched +=
        message->from == watched && message->type != RAFT_MSG_PRE_VOTE && message->type != RAFT_MSG_VOTE;
    return false;
}

static inline void restart(size_t i)
{
    core_fixture_crash(&c.beds[i]);
    core_on_repair(c.beds[i].core, healed, &c.beds[i]);
}

static inline void begin(size_t count, struct core_config config)
{
    c = (struct cluster_fixture){.page = page, .drop = count_replies, .snapshots_arrive = true};
    memset(responds, 0, sizeof responds);
    memset(reported, 0, sizeof reported);
    member_lists = hash_requests = replies_from_watched = 0;
    watched = 0;
    refuse_hashes = false;
    config.strict_reconfig = true;
    for (size_t i = 0; i < count; i++) {
        c.beds[i].config = config;
        c.beds[i].forgets_log = config.snapshot_count != 0;
    }
    cluster_fixture_open(&c, count);
    attach_network = c.beds[0].attach;
    for (size_t i = 0; i < count; i++) {
        c.beds[i].attach = attach;
        restart(i);
    }
}

static inline int put(size_t i, const char *key)
{
    struct bed_request request;
    int error = core_fixture_put(&c.beds[i], &request, key, "value", 0);
    cluster_fixture_advance(&c, 300);
    assert_true(error != 0 || request.ended == 1);
    return error != 0 ? error : request.error;
}

static inline size_t start(size_t count, struct core_config config)
{
    begin(count, config);
    size_t leader = cluster_fixture_ready(&c);
    assert_int_equal(put(leader, "a"), 0);
    return leader;
}

static const struct core_config REPAIR = {.self_heal = SELF_HEAL_REPAIR};

/* Bootstraps member i, which has no data, with the first `founders` members. */
static inline void bootstrap(size_t i, size_t founders, struct core_config config)
{
    c.beds[i] = (struct core_fixture){.id = i + 1, .members = founders, .cluster = &c, .attach = attach};
    c.beds[i].config = config;
    core_fixture_open(&c.beds[i]);
    core_on_repair(c.beds[i].core, healed, &c.beds[i]);
}

static inline void lose_disk(size_t i)
{
    struct core_config config = c.beds[i].config;
    cluster_fixture_isolate(&c, i, true);
    cluster_fixture_advance(&c, 10);
    core_fixture_close(&c.beds[i]);
    bootstrap(i, c.count, config);
    cluster_fixture_isolate(&c, i, false);
    watched = i + 1;
}

static inline unsigned take_events(size_t i, enum core_event_kind kind)
{
    struct core_event event;
    unsigned count = 0;
    while (core_take_event(c.beds[i].core, &event)) {
        count += event.kind == kind;
    }
    return count;
}

static inline void go_down(size_t i)
{
    cluster_fixture_isolate(&c, i, true);
    c.paused[i] = true;
}

static inline void remove_member(size_t leader, uint64_t id)
{
    struct bed_request removal;
    assert_int_equal(core_fixture_remove(&c.beds[leader], &removal, id), 0);
    cluster_fixture_advance(&c, 300);
    assert_true(kv_member_removed(c.beds[leader].kv, id));
}

static inline void add_learner(size_t leader, uint64_t id)
{
    struct buffer json = {0}, change = {0};
    struct raft_position at;
    char *const urls[] = {id % 2 == 1 ? "http://127.0.0.1:2398" : "http://127.0.0.1:2399"};
    members_json_write(
        &json, &(struct kv_member){.id = id, .name = "", .peer_urls = urls, .peer_url_count = 1, .learner = true});
    raft_conf_change_encode(&change, &(struct raft_conf_change){1, RAFT_ADD_LEARNER, id, buffer_bytes(&json)});
    struct shared *data = shared_copy(buffer_bytes(&change));
    assert_int_equal(raft_propose(c.beds[leader].raft, RAFT_ENTRY_CONF_CHANGE, data, &at), 0);
    shared_unref(data);
    buffer_free(&json);
    buffer_free(&change);
    cluster_fixture_advance(&c, 300);
}

static inline int finish(void **state)
{
    (void)state;
    cluster_fixture_close(&c);
    return 0;
}

#endif

/* Samples writes and computes latency percentiles per stage. */
#include "grpc/service/observe/stages.h"

#include "kv/kv.h"
#include <stdlib.h>
#include <string.h>

#define EACH 16

const char *const stage_names[STAGE_COUNT] = {
    [STAGE_WAIT] = "wait for earlier requests", [STAGE_LOG] = "write to the local WAL",
    [STAGE_AGREE] = "replicate to a quorum",    [STAGE_APPLY] = "apply",
    [STAGE_ANSWER] = "send the response",
};

static bool writes(const ProtobufCMessage *request)
{
    return request != NULL && (request->descriptor == &etcdserverpb__put_request__descriptor ||
                               request->descriptor == &etcdserverpb__delete_range_request__descriptor ||
                               (request->descriptor == &etcdserverpb__txn_request__descriptor &&
                                !kv_txn_read_only((const Etcdserverpb__TxnRequest *)request)));
}

static uint32_t between_us(uint64_t from_ns, uint64_t to_ns)
{
    uint64_t us = to_ns > from_ns ? (to_ns - from_ns) / 1000 : 0;
    return us > UINT32_MAX ? UINT32_MAX : (uint32_t)us;
}

void stages_observe(struct stages *stages, const struct call *call)
{
    const uint64_t *at = call->stage_ns;
    if (at[CALL_AGREED] == 0 || at[CALL_FLUSHED] == 0 || stages->seen++ % EACH != 0 || !writes(call->request)) {
        return;
    }
    uint64_t place = stages->count++ % STAGES_KEPT, logged_ns = at[CALL_LOGGED];
    logged_ns = logged_ns == 0 || logged_ns > at[CALL_AGREED] ? at[CALL_STARTED] : logged_ns;
    stages->us[STAGE_WAIT][place] = between_us(at[CALL_READ], at[CALL_STARTED]);
    stages->us[STAGE_LOG][place] = between_us(at[CALL_STARTED], logged_ns);
    stages->us[STAGE_AGREE][place] = between_us(logged_ns, at[CALL_AGREED]);
    stages->us[STAGE_APPLY][place] = between_us(at[CALL_AGREED], at[CALL_ANSWERED]);
    stages->us[STAGE_ANSWER][place] = between_us(at[CALL_ANSWERED], at[CALL_FLUSHED]);
}

static int ascending(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

double stages_ms(const struct stages *stages, enum stage stage, unsigned percent)
{
    uint32_t sorted[STAGES_KEPT];
    size_t count = stages->count < STAGES_KEPT ? stages->count : STAGES_KEPT;
    if (count == 0) {
        return 0;
    }
    memcpy(sorted, stages->us[stage], sizeof sorted);
    qsort(sorted, count, sizeof sorted[0], ascending);
    size_t place = (count - 1) * percent / 100;
    return sorted[place] / 1e3;
}

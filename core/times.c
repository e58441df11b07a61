/* Records request durations in histograms, and names the kinds of request. */
#include "core/times.h"

#include "base/check.h"
#include "kv/raft_internal.pb-c.h"
#include <ctype.h>

#define MS UINT64_C(1000000)

static const struct histogram_scale hash_scale = {.first = 10 * MS, .count = 15};
static const struct histogram_scale snapshot_scale = {.first = 10 * MS, .count = 17};
static const struct histogram_scale slice_scale = {.first = MS / 2, .count = 14, .one = MS};
static const struct histogram_scale ttl_scale = {.first = 1, .count = 24, .one = 1};

void core_times_init(struct core_times *times)
{
    for (unsigned kind = 0; kind < CORE_KINDS; kind++) {
        for (unsigned good = 0; good < 2; good++) {
            times->requests[kind][good].scale = &HISTOGRAM_DISK;
            times->entries[kind][good].scale = &HISTOGRAM_WORK;
        }
    }
    times->ranges[0].scale = times->ranges[1].scale = &HISTOGRAM_WORK;
    times->lease_ttls.scale = &ttl_scale;
    times->hashes.scale = times->revision_hashes.scale = &hash_scale;
    times->snapshots.scale = &snapshot_scale;
    times->defragments.scale = &HISTOGRAM_SLOW;
    times->compaction_slices.scale = &slice_scale;
}

static const ProtobufCMessageDescriptor *const entry = &etcdserverpb__internal_raft_request__descriptor;

static bool is_kind(unsigned field)
{
    return entry->fields[field].type == PROTOBUF_C_TYPE_MESSAGE &&
           entry->fields[field].descriptor != &etcdserverpb__request_header__descriptor;
}

unsigned core_kind_of_request(const ProtobufCMessageDescriptor *request)
{
    for (unsigned i = 0; i < entry->n_fields; i++) {
        if (is_kind(i) && entry->fields[i].descriptor == request) {
            return i;
        }
    }
    return 0;
}

unsigned core_kind_of_entry(const ProtobufCMessage *internal)
{
    CHECK(entry->n_fields < CORE_KINDS && !is_kind(0));
    for (unsigned i = 1; i < entry->n_fields; i++) {
        const void *const *value = (const void *const *)((const char *)internal + entry->fields[i].offset);
        if (is_kind(i) && *value != NULL) {
            return i;
        }
    }
    return 0;
}

void core_kind_name(unsigned kind, char out[64])
{
    const char *from = kind == CORE_KIND_READ_TXN ? "readonly_txn" : entry->fields[kind].name;
    bool begins = true;
    size_t len = 0;
    for (; *from != '\0' && len < 63; from++) {
        if (*from != '_') {
            out[len++] = begins ? (char)toupper(*from) : *from;
        }
        begins = *from == '_';
    }
    out[len] = '\0';
}

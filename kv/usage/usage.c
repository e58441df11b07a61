/* Space usage: live keys, their bytes and the history per key group (defined in kv/usage/traffic.h). The index knows the sum of any
 * range, so a group costs four searches regardless of its size. */
#include "kv/kv_impl.h"
#include "kv/usage/traffic.h"
#include "kv/usage/volume.h"

/* Keys directly in a group must be visited one by one. This limits how many in one step. */
#define DIRECT_KEYS 1000

void kv_usage_begin(struct kv_usage *usage, struct bytes prefix, unsigned parts)
{
    *usage = (struct kv_usage){.parts = parts};
    buffer_append(&usage->prefix, prefix.data, prefix.len);
    /* A restore that bumps the revision leaves a key with an empty name, which no client can read. The walk starts after
     * it, because the end of its range would be "\0", which means "all keys". */
    struct bytes first = prefix.len > 0 ? prefix : bytes_of("", 1);
    buffer_append(&usage->at, first.data, first.len);
    buffer_prefix_end(&usage->end, prefix);
}

void kv_usage_end(struct kv_usage *usage)
{
    buffer_free(&usage->prefix);
    buffer_free(&usage->at);
    buffer_free(&usage->end);
    buffer_free(&usage->group);
    buffer_free(&usage->behind);
}

static struct bytes group_of(const struct kv_usage *usage, struct bytes key, bool *direct)
{
    return traffic_group(key, usage->prefix.len, usage->parts, direct);
}

/* Skips the keys from this one on that are directly in the same group, and sets usage->behind to their end. */
static void pass_direct(struct kv_usage *usage, struct index_walk *walk, const struct index_key *key)
{
    bool direct = true;
    for (unsigned i = 0; key != NULL && i < DIRECT_KEYS; i++) {
        struct bytes bytes = index_key_bytes(key), group = group_of(usage, bytes, &direct);
        if (!direct || !bytes_equal(group, buffer_bytes(&usage->group))) {
            break;
        }
        usage->behind.len = 0;
        buffer_append(&usage->behind, bytes.data, bytes.len);
        buffer_append(&usage->behind, "", 1);
        key = index_walk_next(walk);
    }
}

bool kv_usage_next(struct kv *kv, struct kv_usage *usage, struct kv_group *out)
{
    const struct index_range rest = {buffer_bytes(&usage->at), buffer_bytes(&usage->end)};
    struct index_walk walk;
    index_walk_range(&walk, kv->index, &rest);
    const struct index_key *key = usage->over ? NULL : index_walk_next(&walk);
    if (key == NULL) {
        index_walk_end(&walk);
        return false;
    }
    bool direct;
    struct bytes first = index_key_bytes(key), group = group_of(usage, first, &direct);
    usage->group.len = 0;
    buffer_append(&usage->group, group.data, group.len);
    if (direct) {
        pass_direct(usage, &walk, key);
    } else {
        buffer_prefix_end(&usage->behind, group);
    }
    index_walk_end(&walk);
    const struct index_range range = {direct ? first : buffer_bytes(&usage->group), buffer_bytes(&usage->behind)};
    struct index_sum sum = index_measure(kv->index, &range);
    *out =
        (struct kv_group){.name = buffer_bytes(&usage->group), .keys = sum.keys, .bytes = sum.bytes, .direct = direct};
    out->history_bytes = index_stored_bytes(kv->index, &range) - sum.bytes;
    usage->over = usage->behind.len == 1 && usage->behind.data[0] == 0;
    usage->at.len = 0;
    buffer_append(&usage->at, usage->behind.data, usage->behind.len);
    return true;
}

struct bytes kv_busiest(struct kv *kv, uint64_t *writes)
{
    return traffic_busiest(kv->config.traffic, writes);
}

struct bytes kv_heaviest(struct kv *kv)
{
    return traffic_heaviest(kv->config.traffic);
}

uint64_t kv_live_keys(struct kv *kv)
{
    const struct index_range all = {bytes_of("", 1), bytes_of("", 1)};
    return index_measure(kv->index, &all).keys;
}

uint64_t kv_live_bytes(struct kv *kv)
{
    const struct index_range all = {bytes_of("", 1), bytes_of("", 1)};
    return index_measure(kv->index, &all).bytes;
}

uint64_t kv_history_bytes(struct kv *kv)
{
    const struct index_range all = {bytes_of("", 1), bytes_of("", 1)};
    return index_stored_bytes(kv->index, &all) - kv_live_bytes(kv);
}

bool kv_traffic(const struct kv *kv, struct bytes prefix, bool direct, struct traffic_counts *out)
{
    return traffic_of(kv->config.traffic, prefix, direct, out);
}

void kv_forget_writes(struct kv *kv)
{
    traffic_forget_writes(kv->config.traffic);
}

void kv_count_read(struct kv *kv, struct bytes key, uint64_t bytes)
{
    traffic_read(kv->config.traffic, key, bytes);
}

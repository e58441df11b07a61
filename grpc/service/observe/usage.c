/* Collects and sorts usage statistics per key prefix. */
#include "grpc/service/observe/usage.h"

#include <stdlib.h>

#define GROUPS_A_TURN 200

struct usage_group {
    Kedgepb__UsageGroup message;
    struct keymap_node by_name;
};

static void ensure_capacity(struct usage *u)
{
    if (u->count == u->capacity) {
        size_t capacity = u->capacity == 0 ? 64 : u->capacity * 2;
        Kedgepb__UsageGroup **more = arena_alloc(u->arena, capacity * sizeof *more);
        for (size_t i = 0; i < u->count; i++) {
            more[i] = u->groups[i];
        }
        u->groups = more;
        u->capacity = capacity;
    }
}

static Kedgepb__UsageGroup *group_of(struct usage *u, const struct kv_group *part)
{
    struct keymap_node *node = keymap_find(&u->by_name, part->name);
    if (node != NULL) {
        return &container_of(node, struct usage_group, by_name)->message;
    }
    ensure_capacity(u);
    struct usage_group *group = arena_zalloc(u->arena, sizeof *group);
    struct bytes name = arena_copy(u->arena, part->name);
    kedgepb__usage_group__init(&group->message);
    group->message.name = (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)name.data, .len = name.len};
    group->message.direct = part->direct;
    keymap_insert(&u->by_name, &group->by_name, name);
    u->groups[u->count++] = &group->message;
    return &group->message;
}

static void add_traffic(const struct usage *u, Kedgepb__UsageGroup *message)
{
    struct traffic_counts counts;
    struct bytes name = bytes_of(message->name.data, message->name.len);
    message->counted = kv_traffic(core_kv(u->services->core), name, message->direct, &counts);
    message->writes = counts.writes;
    message->written_bytes = counts.written_bytes;
    message->reads = counts.reads;
    message->read_bytes = counts.read_bytes;
    message->resets = counts.resets;
}

static void add(struct usage *u, const struct kv_group *part)
{
    Kedgepb__UsageGroup *group = group_of(u, part);
    group->keys += part->keys;
    group->bytes += part->bytes;
    u->all.keys += part->keys;
    u->all.bytes += part->bytes;
    if (!u->live_only) {
        group->history_known = true;
        group->history_bytes += part->history_bytes;
        u->all.history_bytes += part->history_bytes;
    }
    add_traffic(u, group);
}

/* The counts of a resource type include its subgroups. If it has any, the share of its direct keys is unknown. */
static void drop_shared_counts(struct usage *u)
{
    for (size_t i = 0; i < u->count; i++) {
        bool shorter;
        const struct bytes name = bytes_of(u->groups[i]->name.data, u->groups[i]->name.len);
        const struct bytes type = traffic_group(name, 0, 0, &shorter);
        struct keymap_node *node = shorter || type.len == name.len ? NULL : keymap_find(&u->by_name, type);
        if (node != NULL) {
            Kedgepb__UsageGroup *direct = &container_of(node, struct usage_group, by_name)->message;
            direct->counted = false;
            direct->writes = direct->written_bytes = direct->reads = direct->read_bytes = 0;
        }
    }
}

static void end(struct usage *u, bool too_many)
{
    drop_shared_counts(u);
    usage_cancel(u);
    u->all.name = (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)u->prefix.data, .len = u->prefix.len};
    add_traffic(u, &u->all);
    u->done(u, too_many);
}

static void step(struct service_task *task)
{
    struct usage *u = container_of(task, struct usage, task);
    struct kv_group part;
    for (unsigned i = 0; i < GROUPS_A_TURN; i++) {
        if (!kv_usage_next(core_kv(u->services->core), &u->walk, &part)) {
            end(u, false);
            return;
        }
        if (part.keys > 0 || !u->live_only) {
            add(u, &part);
        }
    }
    if (u->count > USAGE_GROUPS_MAX) {
        end(u, true);
    }
}

void usage_begin(struct usage *u)
{
    kedgepb__usage_group__init(&u->all);
    u->all.history_known = !u->live_only;
    keymap_init(&u->by_name, u->services->loop->now_ns); /* a hash seed that clients cannot predict */
    kv_usage_begin(&u->walk, u->prefix, u->depth);
    u->task.run = step;
    service_task_add(u->services, &u->task);
}

void usage_cancel(struct usage *u)
{
    service_task_remove(&u->task);
    kv_usage_end(&u->walk);
    keymap_free(&u->by_name);
}

/* --- order -------------------------------------------------------------------------------------------------------- */

static uint64_t value_of(const Kedgepb__UsageGroup *group, Kedgepb__UsageRequest__Order order)
{
    const uint64_t values[] = {group->bytes, group->keys, group->writes, group->reads,
                               group->bytes + group->history_bytes};
    return values[order];
}

static int compare(const void *a, const void *b, void *order)
{
    const Kedgepb__UsageGroup *x = *(Kedgepb__UsageGroup *const *)a, *y = *(Kedgepb__UsageGroup *const *)b;
    uint64_t vx = value_of(x, *(Kedgepb__UsageRequest__Order *)order);
    uint64_t vy = value_of(y, *(Kedgepb__UsageRequest__Order *)order);
    return vx != vy ? (vx < vy ? 1 : -1)
                    : bytes_compare(bytes_of(x->name.data, x->name.len), bytes_of(y->name.data, y->name.len));
}

static void drop_empty_groups(struct usage *u)
{
    size_t kept = 0;
    for (size_t i = 0; i < u->count; i++) {
        if (u->groups[i]->keys > 0) {
            u->groups[kept++] = u->groups[i];
        }
    }
    u->count = kept;
}

void usage_sort(struct usage *u, Kedgepb__UsageRequest__Order order)
{
    order = order > KEDGEPB__USAGE_REQUEST__ORDER__STORED ? KEDGEPB__USAGE_REQUEST__ORDER__BYTES : order;
    if (order != KEDGEPB__USAGE_REQUEST__ORDER__WRITES && order != KEDGEPB__USAGE_REQUEST__ORDER__STORED) {
        drop_empty_groups(u);
    }
    if (u->count > 1) {
        qsort_r(u->groups, u->count, sizeof *u->groups, compare, &order);
    }
}

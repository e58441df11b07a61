/* Counts reads and writes per key group, and finds the busiest groups. */
#include "kv/usage/traffic.h"

#include "base/containers/keymap.h"
#include "base/containers/list.h"
#include "base/rings.h"
#include <stdlib.h>

/* More than a Kubernetes cluster has resource types. Beyond this, a new group replaces the least active one. */
#define GROUPS 512
#define RECENT 4 /* most keys belong to one of the last few groups used */

struct group {
    struct keymap_node by_name;
    struct traffic_counts counts;
    uint64_t reported_writes; /* writes that traffic_busiest has already counted */
    uint64_t reported_bytes;  /* the same for traffic_heaviest */
    uint64_t inherited;       /* the rank of the group that it replaced */
    size_t place;             /* in traffic.groups */
    bool direct;              /* see traffic_group */
    uint8_t name[];
};

struct traffic {
    struct keymap by_name;
    struct group *groups[GROUPS];
    size_t count;
    struct group *recent[RECENT];
    unsigned next_recent;
    struct traffic_counts dropped; /* the sum of the replaced groups; `resets` is their number */
};

struct traffic *traffic_new(uint64_t seed)
{
    struct traffic *traffic = mem_zalloc(sizeof *traffic);
    keymap_init(&traffic->by_name, seed);
    return traffic;
}

void traffic_free(struct traffic *traffic)
{
    if (traffic == NULL) {
        return;
    }
    for (size_t i = 0; i < traffic->count; i++) {
        free(traffic->groups[i]);
    }
    keymap_free(&traffic->by_name);
    free(traffic);
}

struct bytes traffic_group(struct bytes key, size_t skip, unsigned parts, bool *direct)
{
    bool by_kind = parts == 0;
    size_t end = skip, part = skip;
    parts = by_kind ? 2 : parts;
    for (size_t i = skip; i < key.len && i < TRAFFIC_NAME_MAX && parts > 0; i++) {
        if (key.data[i] != '/') {
            continue;
        }
        if (i > part) { /* a leading or doubled slash does not end a segment */
            parts--;
            if (by_kind && parts == 0 && memchr(key.data + part, '.', i - part) != NULL) {
                parts = 1;
                by_kind = false;
            }
        }
        end = part = i + 1;
    }
    *direct = parts > 0;
    return bytes_of(key.data, end);
}

/* A new group inherits the rank of the one that it replaces, as in the Space-Saving algorithm. Otherwise two new busy
 * groups would replace each other forever. */
static uint64_t rank(const struct group *group)
{
    return group->inherited + group->counts.writes + group->counts.reads;
}

static struct group *least(const struct traffic *traffic)
{
    struct group *least = traffic->groups[0];
    uint64_t lowest = rank(least);
    for (size_t i = 1; i < traffic->count; i++) {
        if (rank(traffic->groups[i]) < lowest) {
            least = traffic->groups[i];
            lowest = rank(least);
        }
    }
    return least;
}

static void add_counts(struct traffic_counts *sum, const struct traffic_counts *more)
{
    sum->writes += more->writes;
    sum->written_bytes += more->written_bytes;
    sum->reads += more->reads;
    sum->read_bytes += more->read_bytes;
}

static struct group *add(struct traffic *traffic, struct bytes name, bool direct)
{
    struct group *group = mem_zalloc(sizeof *group + name.len);
    size_t place = traffic->count;
    if (place == RING_SIZE(GROUPS, 64)) {
        RING_WRAPS_IF("key groups", true);
        struct group *gone = least(traffic);
        place = gone->place;
        group->inherited = rank(gone);
        group->counts.resets = ++traffic->dropped.resets;
        add_counts(&traffic->dropped, &gone->counts);
        keymap_remove(&traffic->by_name, &gone->by_name);
        memset(traffic->recent, 0, sizeof traffic->recent);
        free(gone);
    } else {
        traffic->count++;
    }
    memcpy(group->name, name.data, name.len);
    group->place = place;
    group->direct = direct;
    traffic->groups[place] = group;
    keymap_insert(&traffic->by_name, &group->by_name, bytes_of(group->name, name.len));
    return group;
}

/* Is this the key's group? A `direct` group contains only keys without a further slash after its name. */
static bool holds(const struct group *group, struct bytes key)
{
    size_t len = group->by_name.key_len;
    return bytes_has_prefix(key, bytes_of(group->name, len)) &&
           (!group->direct || key.len == len || memchr(key.data + len, '/', key.len - len) == NULL);
}

static struct group *group_of(struct traffic *traffic, struct bytes key)
{
    for (size_t i = 0; i < RECENT; i++) {
        if (traffic->recent[i] != NULL && holds(traffic->recent[i], key)) {
            return traffic->recent[i];
        }
    }
    bool direct;
    struct bytes name = traffic_group(key, 0, 0, &direct);
    struct keymap_node *node = keymap_find(&traffic->by_name, name);
    struct group *group = node != NULL ? container_of(node, struct group, by_name) : add(traffic, name, direct);
    traffic->recent[traffic->next_recent++ % RECENT] = group;
    return group;
}

void traffic_wrote(struct traffic *traffic, struct bytes key, size_t bytes)
{
    if (traffic != NULL) {
        struct group *group = group_of(traffic, key);
        group->counts.writes++;
        group->counts.written_bytes += bytes;
    }
}

void traffic_read(struct traffic *traffic, struct bytes key, uint64_t bytes)
{
    if (traffic != NULL) {
        struct group *group = group_of(traffic, key);
        group->counts.reads++;
        group->counts.read_bytes += bytes;
    }
}

void traffic_forget_writes(struct traffic *traffic)
{
    if (traffic == NULL) {
        return;
    }
    traffic->dropped.writes = traffic->dropped.written_bytes = 0;
    for (size_t i = 0; i < traffic->count; i++) {
        struct group *group = traffic->groups[i];
        group->counts.writes = group->counts.written_bytes = 0;
        group->reported_writes = group->reported_bytes = group->inherited = 0;
    }
}

struct bytes traffic_busiest(struct traffic *traffic, uint64_t *writes)
{
    struct bytes busiest = {0};
    *writes = 0;
    for (size_t i = 0; traffic != NULL && i < traffic->count; i++) {
        struct group *group = traffic->groups[i];
        uint64_t fresh = group->counts.writes - group->reported_writes;
        group->reported_writes = group->counts.writes;
        if (fresh > *writes) {
            *writes = fresh;
            busiest = bytes_of(group->name, group->by_name.key_len);
        }
    }
    return busiest;
}

struct bytes traffic_heaviest(struct traffic *traffic)
{
    struct bytes heaviest = {0};
    uint64_t most = 0;
    for (size_t i = 0; traffic != NULL && i < traffic->count; i++) {
        struct group *group = traffic->groups[i];
        uint64_t fresh = group->counts.written_bytes - group->reported_bytes;
        group->reported_bytes = group->counts.written_bytes;
        if (fresh > most) {
            most = fresh;
            heaviest = bytes_of(group->name, group->by_name.key_len);
        }
    }
    return heaviest;
}

static bool matches(const struct group *group, struct bytes prefix, bool direct)
{
    struct bytes name = bytes_of(group->name, group->by_name.key_len);
    return direct ? bytes_equal(name, prefix) : bytes_has_prefix(name, prefix);
}

bool traffic_of(const struct traffic *traffic, struct bytes prefix, bool direct, struct traffic_counts *out)
{
    bool shorter;
    *out = (struct traffic_counts){0};
    if (traffic == NULL || prefix.len > TRAFFIC_NAME_MAX) {
        return false;
    }
    const struct bytes around = traffic_group(prefix, 0, 0, &shorter);
    if (around.len < prefix.len && (!shorter || direct || keymap_find(&traffic->by_name, around) != NULL)) {
        return false;
    }
    if (prefix.len == 0 && !direct) {
        add_counts(out, &traffic->dropped);
    } else {
        out->resets = traffic->dropped.resets;
    }
    for (size_t i = 0; i < traffic->count; i++) {
        const struct group *group = traffic->groups[i];
        if (matches(group, prefix, direct)) {
            add_counts(out, &group->counts);
            out->resets = direct || !shorter ? group->counts.resets : out->resets; /* only one group can match */
        }
    }
    return true;
}

/* Counts reads and writes per key group, and finds the busiest groups. */
#include "kv/usage/traffic.h"

#include "base/containers/keymap.h"
#include "base/containers/list.h"
#include <stdlib.h>

/* More than a Kubernetes cluster has resource types. Beyond this, a new group replaces the least active one. */
#define GROUPS 512
#define RECENT 4 /* most keys belong to one of the last few groups used */

struct group {
    struct keymap_node by_name;
    struct traffic_counts counts;
    uint64_t reported_writes; /* writes that traffic_busiest has already counted */
    uint64_t reported_bytes;  /* the same for traffic_heaviest */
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

static uint64_t total(const struct group *group)
{
    return group->counts.writes + group->counts.reads;
}

static struct group *least(const struct traffic *traffic)
{
    struct group *least = traffic->groups[0];
    for (size_t i = 1; i < traffic->count; i++) {
        least = total(traffic->groups[i]) < total(least) ? traffic->groups[i] : least;
    }
    return least;
}

static struct group *add(struct traffic *traffic, struct bytes name, bool direct)
{
    size_t place = traffic->count;
    if (place == GROUPS) {
        struct group *gone = least(traffic);
        place = gone->place;
        keymap_remove(&traffic->by_name, &gone->by_name);
        memset(traffic->recent, 0, sizeof traffic->recent);
        free(gone);
    } else {
        traffic->count++;
    }
    struct group *group = mem_zalloc(sizeof *group + name.len);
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
    if (traffic == NULL || prefix.len > TRAFFIC_NAME_MAX ||
        (traffic_group(prefix, 0, 0, &shorter).len < prefix.len && !shorter)) {
        return false;
    }
    for (size_t i = 0; i < traffic->count; i++) {
        const struct group *group = traffic->groups[i];
        if (matches(group, prefix, direct)) {
            out->writes += group->counts.writes;
            out->written_bytes += group->counts.written_bytes;
            out->reads += group->counts.reads;
            out->read_bytes += group->counts.read_bytes;
        }
    }
    return true;
}

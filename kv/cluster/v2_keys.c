/* Collects the user keys of etcd's v2 store from its JSON and from Raft entries. */
#include "kv/cluster/v2_keys.h"

#include "base/log.h"
#include "base/pb/pb.h"
#include "base/text/escape.h"
#include "base/text/json_field.h"
#include "kv/v2_request.pb-c.h"
#include <inttypes.h>
#include <stdlib.h>

#define USER_ROOT "/1" /* "/0" has the members, and "/2" has the users and roles of the v2 API */
#define MAX_DEPTH 64   /* a directory below this depth is reported as one key */
#define NAMES_SHOWN 3

/* --- the set ------------------------------------------------------------------------------------------------------ */

static size_t lower_bound(const struct v2_keys *keys, const char *name)
{
    size_t low = 0, high = keys->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (strcmp(keys->items[middle].name, name) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static struct v2_key *find(const struct v2_keys *keys, const char *name)
{
    size_t at = lower_bound(keys, name);
    return at < keys->count && strcmp(keys->items[at].name, name) == 0 ? &keys->items[at] : NULL;
}

static void put(struct v2_keys *keys, const char *name, const char *value)
{
    struct v2_key *key = find(keys, name);
    if (key == NULL) {
        size_t at = lower_bound(keys, name);
        keys->items = mem_realloc(keys->items, (keys->count + 1) * sizeof *keys->items);
        key = &keys->items[at];
        memmove(key + 1, key, (keys->count++ - at) * sizeof *key);
        *key = (struct v2_key){.name = mem_strdup(name)};
    }
    free(key->value);
    key->value = mem_strdup(value == NULL ? "" : value);
}

/* Removes the key `name`, or with `prefix` all keys that start with it. */
static void remove_keys(struct v2_keys *keys, const char *name, bool prefix)
{
    const size_t first = lower_bound(keys, name), compared = strlen(name) + !prefix;
    size_t end = first;
    for (; end < keys->count && strncmp(keys->items[end].name, name, compared) == 0; end++) {
        free(keys->items[end].name);
        free(keys->items[end].value);
    }
    if (end > first) {
        memmove(keys->items + first, keys->items + end, (keys->count - end) * sizeof *keys->items);
        keys->count -= end - first;
    }
}

void v2_keys_free(struct v2_keys *keys)
{
    remove_keys(keys, "", true);
    free(keys->items);
    *keys = (struct v2_keys){0};
}

/* "/1/a" -> "/a"; NULL for any path outside the user keys. */
static const char *user_name(const char *path)
{
    return path != NULL && strncmp(path, USER_ROOT "/", sizeof USER_ROOT) == 0 ? path + strlen(USER_ROOT) : NULL;
}

/* --- JSON --------------------------------------------------------------------------------------------------------- */

static void add_store_node(struct v2_keys *keys, struct bytes node, unsigned depth, struct arena *arena)
{
    struct json_reader children;
    if (depth < MAX_DEPTH && json_open(&children, json_field(node, "Children", arena), '{', arena)) {
        for (struct bytes child; json_next(&children, NULL, &child);) {
            add_store_node(keys, child, depth + 1, arena);
        }
        return;
    }
    const char *name = user_name(json_field_string(node, "Path", arena));
    if (name != NULL) {
        put(keys, name, json_field_string(node, "Value", arena));
    }
}

void v2_keys_add_store(struct v2_keys *keys, struct bytes json)
{
    struct arena arena = {0};
    add_store_node(keys, json_field(json, "Root", &arena), 0, &arena);
    arena_free(&arena);
}

static void add_listed_node(struct v2_keys *keys, struct bytes node, unsigned depth, struct arena *arena)
{
    struct json_reader children;
    if (depth < MAX_DEPTH && json_is(json_field(node, "dir", arena), "true")) {
        json_open(&children, json_field(node, "nodes", arena), '[', arena);
        for (struct bytes child; json_next(&children, NULL, &child);) {
            add_listed_node(keys, child, depth + 1, arena);
        }
        return;
    }
    const char *name = json_field_string(node, "key", arena);
    if (name != NULL) {
        put(keys, name, json_field_string(node, "value", arena));
    }
}

void v2_keys_add_listing(struct v2_keys *keys, struct bytes json)
{
    struct arena arena = {0};
    add_listed_node(keys, json_field(json, "node", &arena), 0, &arena);
    arena_free(&arena);
}

/* --- entries ------------------------------------------------------------------------------------------------------ */

/* NULL unless the entry is a v2 request for a user key. */
static const V2pb__Request *user_request(struct bytes entry, struct arena *arena)
{
    const V2pb__Request *r = (const V2pb__Request *)pb_unpack(&v2pb__request__descriptor, entry, arena, NULL);
    return r != NULL && r->method != NULL && user_name(r->path) != NULL ? r : NULL;
}

static bool writes_key(const V2pb__Request *r)
{
    return !r->dir && (strcmp(r->method, "PUT") == 0 || strcmp(r->method, "POST") == 0);
}

static bool condition_fails(const V2pb__Request *r, const struct v2_key *key)
{
    if (r->has_prev_exist && (key != NULL) != (r->prev_exist != 0)) {
        return true;
    }
    return r->prev_value != NULL && *r->prev_value != '\0' && (key == NULL || strcmp(key->value, r->prev_value) != 0);
}

static void apply(struct v2_keys *keys, uint64_t index, const V2pb__Request *r, struct arena *arena)
{
    const char *name = user_name(r->path);
    if (r->refresh || condition_fails(r, find(keys, name))) {
        return;
    }
    if (writes_key(r)) {
        /* etcd names an appended key after the v2 store's own index, which the entry does not have. */
        bool appended = strcmp(r->method, "POST") == 0;
        put(keys, appended ? arena_printf(arena, "%s/(entry %020" PRIu64 ")", name, index) : name, r->val);
    } else if (strcmp(r->method, "DELETE") == 0 && r->prev_index == 0) {
        remove_keys(keys, name, false);
        if (r->recursive) {
            remove_keys(keys, arena_printf(arena, "%s/", name), true);
        }
    }
}

void v2_keys_apply(struct v2_keys *keys, uint64_t index, struct bytes entry)
{
    struct arena arena = {0};
    const V2pb__Request *r = user_request(entry, &arena);
    if (r != NULL) {
        apply(keys, index, r, &arena);
    }
    arena_free(&arena);
}

const char *v2_keys_written(struct bytes entry, struct arena *arena)
{
    const V2pb__Request *r = user_request(entry, arena);
    return r != NULL && writes_key(r) ? user_name(r->path) : NULL;
}

/* --- reports ------------------------------------------------------------------------------------------------------ */

const char *v2_keys_summary(const struct v2_keys *keys, struct arena *arena)
{
    char shown[ESCAPE_NAME];
    const char *names = "";
    for (size_t i = 0; i < keys->count && i < NAMES_SHOWN; i++) {
        names = arena_printf(arena, "%s%s%s", names, i == 0 ? "" : ", ",
                             escape_text_into(shown, sizeof shown, bytes_str(keys->items[i].name)));
    }
    return arena_printf(arena, "%zu key%s (%s%s)", keys->count, keys->count == 1 ? "" : "s", names,
                        keys->count > NAMES_SHOWN ? ", ..." : "");
}

void v2_keys_warn_of_snapshot(struct bytes json)
{
    struct v2_keys keys = {0};
    struct arena arena = {0};
    v2_keys_add_store(&keys, json);
    if (keys.count > 0) {
        log_warn("dropped the v2 keys in the leader's snapshot", log_str("keys", v2_keys_summary(&keys, &arena)),
                 log_str("advice", V2_KEYS_ADVICE));
    }
    arena_free(&arena);
    v2_keys_free(&keys);
}

/* Collects peer URLs from member lists, .snap files and log entries. */
#include "core/start/peer_urls.h"

#include "base/text/json_scan.h"
#include "base/text/json_value.h"
#include "kv/cluster/members_json.h"
#include "raft/codec.h"
#include "raft/wal/snap_file.h"
#include "raft/wal/wal.h"
#include <stdlib.h>

#define MAX_SNAP_FILE_BYTES ((uint64_t)64 << 20)

void peer_urls_add(struct peer_urls *urls, const char *url)
{
    bool known = urls->own != NULL && url_list_has(urls->own, url);
    for (size_t i = 0; i < urls->count && !known; i++) {
        known = strcmp(urls->items[i], url) == 0;
    }
    if (!known) {
        urls->items = mem_realloc(urls->items, (urls->count + 1) * sizeof *urls->items);
        urls->items[urls->count++] = mem_strdup(url);
    }
}

void peer_urls_free(struct peer_urls *urls)
{
    for (size_t i = 0; i < urls->count; i++) {
        free(urls->items[i]);
    }
    free(urls->items);
    *urls = (struct peer_urls){0};
}

void peer_urls_add_members(struct peer_urls *urls, const struct kv_member *members, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        for (size_t j = 0; j < members[i].peer_url_count; j++) {
            peer_urls_add(urls, members[i].peer_urls[j]);
        }
    }
}

void peer_urls_add_text(struct peer_urls *urls, const char *text)
{
    struct arena arena = {0};
    while ((text = strstr(text, "http")) != NULL) {
        const size_t length = strcspn(text, " ,;()`");
        char *word = arena_printf(&arena, "%.*s", (int)length, text);
        struct url_list parsed;
        if (url_list_of(&arena, &word, 1, &parsed) == NULL) {
            peer_urls_add(urls, parsed.items[0].text);
        }
        text += length;
    }
    arena_free(&arena);
}

static void add_member_json(struct peer_urls *urls, struct bytes json)
{
    struct arena arena = {0};
    struct members_json parsed;
    if (json.len > 0 && members_json_read(json, &arena, &parsed) == 0) {
        peer_urls_add_members(urls, &parsed.member, 1);
    }
    arena_free(&arena);
}

void peer_urls_add_entry(struct peer_urls *urls, const struct raft_entry *entry)
{
    struct raft_conf_change change;
    if (entry->type == RAFT_ENTRY_CONF_CHANGE && raft_conf_change_decode(shared_bytes(entry->data), &change) == 0) {
        add_member_json(urls, change.context);
    }
}

/* A member's raftAttributes node has a string "Value" that holds JSON. Quotes inside strings are escaped, so the search
 * only finds real keys. */
void peer_urls_add_v2_json(struct peer_urls *urls, struct bytes json)
{
    static const char key[] = "\"Value\":\"";
    struct arena arena = {0};
    struct buffer value = {0};
    for (const uint8_t *found; json.len > 0 && (found = memmem(json.data, json.len, key, sizeof key - 1)) != NULL;) {
        const char *reason;
        size_t length;
        json = bytes_skip(json, (size_t)(found - json.data) + sizeof key - 2);
        if (json_scan(json, &arena, &length, &reason) != 0) {
            break;
        }
        value.len = 0;
        if (json_value_string(bytes_of(json.data, length), &value, NULL) == JSON_STRING_OK) {
            add_member_json(urls, buffer_bytes(&value));
        }
        json = bytes_skip(json, length);
    }
    buffer_free(&value);
    arena_free(&arena);
}

static void read_snap_file(const struct wal_fs *fs, const char *path, struct buffer *out)
{
    struct wal_file *file;
    uint64_t size;
    size_t got;
    if (fs->open(fs, path, 0, &file) != 0) {
        return;
    }
    if (fs->size(file, &size) == 0 && size > 0 && size <= MAX_SNAP_FILE_BYTES &&
        fs->read(file, buffer_reserve(out, (size_t)size), (size_t)size, 0, &got) == 0) {
        out->len = got;
    }
    fs->close(file);
}

struct snap_search {
    struct peer_urls *urls;
    const struct wal_fs *fs;
    const char *dir;
};

static void add_snap_file(void *arg, const char *name)
{
    const struct snap_search *search = arg;
    const char *extension = strrchr(name, '.');
    if (extension == NULL || strcmp(extension, ".snap") != 0) {
        return;
    }
    struct buffer content = {0};
    struct raft_position at;
    struct raft_conf_state conf;
    struct bytes json;
    char *path = mem_printf("%s/%s", search->dir, name);
    read_snap_file(search->fs, path, &content);
    if (snap_file_decode(buffer_bytes(&content), &at, &conf, &json, NULL) == 0) {
        peer_urls_add_v2_json(search->urls, json);
        raft_conf_state_free(&conf);
    }
    buffer_free(&content);
    free(path);
}

void peer_urls_add_snap_files(struct peer_urls *urls, const struct wal_fs *fs, const char *snap_dir)
{
    fs->list(fs, snap_dir, add_snap_file, &(struct snap_search){urls, fs, snap_dir});
}

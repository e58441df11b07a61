/* Reads the v2 keys from etcd's .snap file and WAL, and saves them before kedge's checkpoints replace those files. */
#include "server/migrate/convert_v2.h"

#include "base/log.h"
#include "base/os/atomic_file.h"
#include "base/os/read_file.h"
#include "base/os/write_all.h"
#include "base/text/gojson.h"
#include "raft/wal/snap_file.h"
#include "raft/wal/wal.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

static const char *add_snap_file(struct v2_keys *keys, const char *dir, struct raft_position at, struct arena *arena)
{
    const char *path = arena_printf(arena, "%s/%016" PRIx64 "-%016" PRIx64 ".snap", dir, at.term, at.index);
    struct buffer file = {0};
    struct raft_conf_state conf;
    struct bytes json;
    const char *reason = NULL;
    int error = read_file(path, SIZE_MAX, &file, NULL);
    if (error != 0) {
        reason = strerror(error);
    } else if (snap_file_decode(buffer_bytes(&file), &at, &conf, &json, &reason) == 0) {
        v2_keys_add_store(keys, json);
        raft_conf_state_free(&conf);
        reason = NULL;
    }
    buffer_free(&file);
    return reason == NULL ? NULL : arena_printf(arena, "%s: %s", path, reason);
}

static int take_entry(void *keys, const struct raft_entry *entry)
{
    if (entry->type == RAFT_ENTRY_NORMAL) {
        v2_keys_apply(keys, entry->index, shared_bytes(entry->data));
    }
    return 0;
}

const char *convert_v2_find(const char *snap_dir, const char *wal_dir, struct arena *arena, struct convert_v2 *out)
{
    const struct wal_config config = {.fs = wal_fs_posix(), .dir = wal_dir};
    struct wal_contents log;
    char *reason = NULL;
    *out = (struct convert_v2){0};
    int error = wal_verify(&config, &log, &reason);
    if (error == 0) {
        out->member_id = log.metadata.node_id;
        out->incomplete = log.snapshot.index == 0 ? NULL : add_snap_file(&out->keys, snap_dir, log.snapshot, arena);
        wal_contents_free(&log);
        error = wal_verify_entries(&config, &log, take_entry, &out->keys, &reason);
    }
    if (error == 0) {
        wal_contents_free(&log);
        return NULL;
    }
    const char *text =
        arena_printf(arena, "cannot read the WAL in %s: %s", wal_dir, reason == NULL ? "not found" : reason);
    free(reason);
    return text;
}

static const char *write_keys(const struct v2_keys *keys, const char *path, struct arena *arena)
{
    struct buffer json = {0};
    for (size_t i = 0; i < keys->count; i++) {
        buffer_printf(&json, "%s\n  ", i == 0 ? "{" : ",");
        gojson_string(&json, bytes_str(keys->items[i].name));
        buffer_printf(&json, ": ");
        gojson_string(&json, bytes_str(keys->items[i].value));
    }
    buffer_printf(&json, "\n}\n");
    const char *temporary = arena_printf(arena, "%s.tmp", path);
    int fd = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    int error = fd < 0 ? errno : write_all(fd, buffer_bytes(&json));
    if (error == 0 && (fsync(fd) != 0 || atomic_file_commit(-1, temporary, path, ATOMIC_FILE_REPLACE) != 0)) {
        error = errno;
    }
    if (fd >= 0) {
        close(fd);
    }
    buffer_free(&json);
    if (error != 0) {
        unlink(temporary);
        return arena_printf(arena, "cannot save the v2 keys to %s: %s", path, strerror(error));
    }
    return NULL;
}

const char *convert_v2_save(const char *snap_dir, const char *wal_dir, uint64_t index, struct arena *arena)
{
    struct convert_v2 found;
    const char *error = convert_v2_find(snap_dir, wal_dir, arena, &found);
    const char *slash = strrchr(snap_dir, '/');
    const char *path = arena_printf(arena, "%.*sv2-keys.%016" PRIx64 ".json",
                                    slash == NULL ? 0 : (int)(slash + 1 - snap_dir), snap_dir, index);
    if (found.incomplete != NULL) {
        log_warn("cannot check the .snap file for v2 keys", log_str("error", found.incomplete));
    }
    if (error == NULL && found.keys.count > 0 && (error = write_keys(&found.keys, path, arena)) == NULL) {
        log_warn("the data directory has v2 keys, which kedge does not serve",
                 log_str("keys", v2_keys_summary(&found.keys, arena)), log_str("saved-to", path),
                 log_str("advice", V2_KEYS_ADVICE));
    }
    v2_keys_free(&found.keys);
    return error;
}

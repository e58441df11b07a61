/* Replaces the term and the members in a database that etcdctl 3.4 has restored. */
#include "server/migrate/convert_restored.h"

#include "base/arena.h"
#include "base/check.h"
#include "base/error.h"
#include "raft/codec.h"
#include "raft/wal/wal_salvage.h"
#include <inttypes.h>
#include <stdlib.h>

struct changes {
    struct arena arena;
    struct backend_batch batch;
    enum backend_table emptied; /* the table that delete_row is called for */
};

static void add(struct changes *c, struct backend_op op)
{
    op.key = arena_copy(&c->arena, op.key);
    c->batch.ops = mem_realloc(c->batch.ops, (c->batch.count + 1) * sizeof op);
    c->batch.ops[c->batch.count++] = op;
    c->batch.bytes += op.key.len + op.value.len;
}

static bool delete_row(void *arg, struct bytes key, struct bytes value)
{
    struct changes *c = arg;
    (void)value;
    add(c, (struct backend_op){.kind = BACKEND_DELETE, .table = (uint8_t)c->emptied, .key = key});
    return true;
}

static int empty_table(struct changes *c, struct backend_read *read, enum backend_table table)
{
    c->emptied = table;
    return backend_scan(read, table, (struct bytes){0}, delete_row, c);
}

static int add_member(void *arg, const struct raft_entry *entry)
{
    struct changes *c = arg;
    struct raft_conf_change change;
    if (entry->index > c->batch.index) {
        return 0;
    }
    if (entry->type != RAFT_ENTRY_CONF_CHANGE || raft_conf_change_decode(shared_bytes(entry->data), &change) != 0 ||
        change.type != RAFT_ADD_NODE) {
        return ERR_CORRUPT_DATA;
    }
    const char *key = arena_printf(&c->arena, "%" PRIx64, change.node_id);
    add(c, (struct backend_op){BACKEND_PUT, BACKEND_MEMBERS, bytes_str(key), arena_copy(&c->arena, change.context)});
    return 0;
}

/* The entries are before the checkpoint, where only a salvage reads. */
static int add_members(struct changes *c, const char *wal_dir)
{
    struct wal_salvage log;
    int error = wal_salvage(&(struct wal_config){.fs = wal_fs_posix(), .dir = wal_dir}, &log, NULL);
    if (error == 0) {
        error = log.first_index == 1 ? wal_salvage_replay(&log, 1, add_member, c, NULL) : ERR_CORRUPT_DATA;
        wal_salvage_free(&log);
    }
    return error;
}

/* Only a restore writes a checkpoint in term 1, and only etcd 3.4 omits its membership. A database without a term is
 * from a server of that version, and is refused later. */
static bool is_incomplete(struct backend_read *read, const struct wal_contents *log)
{
    return log->snapshot.term == 1 && log->conf.voters.count == 0 &&
           backend_get_number(read, BACKEND_META, "consistent_index") == log->snapshot.index &&
           backend_get_number(read, BACKEND_META, "term") != 0;
}

int convert_restored_complete(const struct convert_backend_config *config, struct backend *backend, char **reason)
{
    struct changes c = {.batch = {.index = config->log->snapshot.index, .term = config->log->snapshot.term}};
    struct backend_read *read;
    CHECK(backend_read_begin(backend, &read) == 0);
    if (!is_incomplete(read, config->log)) {
        backend_read_end(read);
        return 0;
    }
    int error = empty_table(&c, read, BACKEND_MEMBERS);
    error = error != 0 ? error : empty_table(&c, read, BACKEND_MEMBERS_REMOVED);
    backend_read_end(read);
    error = error != 0 ? error : add_members(&c, config->wal_dir);
    error = error != 0 ? error : backend_commit(backend, &c.batch);
    if (error != 0) {
        *reason = mem_printf("cannot complete the restore by etcdctl 3.4: %s; restore the snapshot with `kedgeutl "
                             "snapshot restore`",
                             error_text(error));
    }
    free(c.batch.ops);
    arena_free(&c.arena);
    return error;
}

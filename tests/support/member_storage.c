/* Keeps the WAL and the backend of a member inside a fuzz target in memory. Only received snapshots, the index cache and
 * the audit log are files. */
#include "tests/support/member_system.h"

#include "base/check.h"
#include "core/member/assemble.h"
#include "core/member/wal_match.h"
#include "server/member/member.h"
#include "server/startup/bootstrap.h"
#include "snapshot/install.h"
#include "tests/support/memory_fs.h"
#include <stdlib.h>

#pragma GCC diagnostic ignored "-Wmissing-prototypes"

static struct memory_fs *disk;

void member_storage_open(void)
{
    disk = memory_fs_new();
    memory_fs_limit_allocations(disk, 4096);
}

void member_storage_close(void)
{
    memory_fs_free(disk);
}

const struct wal_fs *__wrap_wal_fs_posix(void)
{
    return memory_fs_vtable(disk);
}

/* In place of the start procedure: founds the cluster of --initial-cluster, whose members get the IDs 1, 2 and so on. */
bool __wrap_host_open_data(struct member *member)
{
    const struct config *config = member->config;
    const size_t count = config->initial_member_count;
    struct raft_entry *entries = mem_zalloc(count * sizeof *entries);
    for (size_t i = 0; i < count; i++) {
        const struct config_member *one = &config->initial_members[i];
        const char **urls = bootstrap_url_texts(&member->arena, &one->peer_urls);
        entries[i] = (struct raft_entry){.index = i + 1, .term = 1, .type = RAFT_ENTRY_CONF_CHANGE};
        entries[i].data = shared_copy(kv_bootstrap_conf_change(i + 1, one->name, urls, 1, &member->arena));
    }
    member->id = (uint64_t)(config_self(config) - config->initial_members) + 1;
    member->cluster_id = MEMBER_CLUSTER_ID;
    const struct wal_config settings = member_wal_settings(member);
    const struct wal_metadata ids = {member->id, member->cluster_id};
    const struct raft_hard_state state = {.term = 1, .commit = count};
    CHECK(wal_create(&settings, ids, entries, count, &state, &member->wal, NULL) == 0);
    wal_close(member->wal);
    CHECK(wal_open(&settings, &member->wal, &member->contents, NULL) == 0);
    for (size_t i = 0; i < count; i++) {
        shared_unref(entries[i].data);
    }
    free(entries);
    member->backend = backend_open_memory();
    member_set_generation(member);
    CHECK(member_open_state(member, NULL) == 0);
    return false;
}

bool __wrap_host_can_rejoin(struct member *member)
{
    (void)member;
    return false;
}

int __wrap_generation_build(const struct generation_config *config, struct raft_position at, const atomic_bool *give_up,
                            struct generation *out, char **reason)
{
    (void)give_up;
    char *path = generation_snapshot(config, at.index);
    *out = (struct generation){.backend = backend_open_memory()};
    const struct snapshot_install_config settings = {.snapshot = path,
                                                     .backend = "memory",
                                                     .into = out->backend,
                                                     .verify = true,
                                                     .index = at.index,
                                                     .term = at.term};
    struct snapshot_install *install = snapshot_install_new(&settings);
    int error;
    while ((error = snapshot_install_step(install, 1000)) == SNAPSHOT_MORE) {
    }
    *reason = error == SNAPSHOT_DONE ? NULL : mem_strdup(snapshot_install_reason(install));
    snapshot_install_free(install);
    free(path);
    error = error != SNAPSHOT_DONE ? error : kv_open(&config->kv, out->backend, &out->kv, reason);
    if (error != 0) {
        backend_close(out->backend);
    }
    return error;
}

struct copying {
    struct backend *to;
    enum backend_table table;
};

static bool copy_record(void *arg, struct bytes key, struct bytes value)
{
    const struct copying *copying = arg;
    struct backend_op op = {BACKEND_PUT, (uint8_t)copying->table, key, value};
    CHECK(backend_commit(copying->to, &(struct backend_batch){.ops = &op, .count = 1}) == 0);
    return true;
}

int __wrap_generation_copy(const struct generation_config *config, struct backend *from, const atomic_bool *give_up,
                           struct backend **out, char **reason)
{
    (void)config, (void)give_up, (void)reason;
    struct backend_read *read;
    struct copying copying = {.to = backend_open_memory()};
    CHECK(backend_read_begin(from, &read) == 0);
    for (; copying.table < BACKEND_TABLES; copying.table++) {
        CHECK(backend_scan(read, copying.table, (struct bytes){0}, copy_record, &copying) == 0);
    }
    backend_read_end(read);
    *out = copying.to;
    return 0;
}

/* What a member leaves behind must be fit for its next start. */
void __real_engine_close(struct engine *engine);
void __wrap_engine_close(struct engine *engine)
{
    const struct member *member = container_of(engine, struct member, engine);
    const struct wal_config settings = member_wal_settings(member);
    struct wal_contents log;
    struct assembly assembly = {
        .log = &log, .env = &engine->env, .core = {.member_id = member->id, .name = member->config->name}};
    struct assembled parts;
    struct backend *backend;
    char *reason = NULL;
    __wrap_generation_copy(NULL, engine->backend, NULL, &backend, NULL);
    __real_engine_close(engine);
    CHECK(wal_open(&settings, &assembly.wal, &log, &reason) == 0, "%s", reason);
    CHECK(kv_open(&(struct kv_config){.member_id = member->id}, backend, &assembly.kv, &reason) == 0, "%s", reason);
    const enum wal_match match = wal_match_check(assembly.kv, &log, assembly.wal);
    CHECK(match == WAL_MATCH_OK, "mismatch %d", (int)match);
    CHECK(assemble(&assembly, &parts, &reason) == 0, "%s", reason);
    core_free(parts.core);
    watch_hub_free(parts.hub);
    wal_contents_free(&log);
    wal_close(assembly.wal);
    backend_close(backend);
}

/* An exit would end the fuzzer. The core applies nothing more in that state, and the target ends its script. */
void __wrap_member_check_cluster_version(const struct kv *kv)
{
    (void)kv;
}

/* --- what the server asks of LMDB's file -------------------------------------------------------------------------- */

bool __wrap_backend_lmdb_is_checked(const struct backend *backend)
{
    (void)backend;
    return true;
}

char *__wrap_backend_lmdb_missing_path(struct backend *backend)
{
    (void)backend;
    return NULL;
}

void __wrap_backend_lmdb_hold_size(struct backend *backend, bool hold)
{
    (void)backend, (void)hold;
}

int __wrap_backend_lmdb_rename(struct backend *backend, const char *path)
{
    (void)backend, (void)path;
    return 0;
}

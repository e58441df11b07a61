/* The clients' writes and reads, and which writes a member's files hold. */
#include "chaos/matrix/matrix_impl.h"

#include "base/check.h"
#include "core/member/replay.h"
#include "kv/mvcc/row.h"

enum { KEY_BYTES = 4, WRITE_MS = 50 };

/* --- clients ------------------------------------------------------------------------------------------------------ */

/* Long enough for a few writes to fill a short WAL segment. It ends with its key. */
void write_value(unsigned number, uint8_t value[VALUE_BYTES])
{
    memset(value, 'v', VALUE_BYTES);
    put_be32(value + VALUE_BYTES - KEY_BYTES, number);
}

static void written(struct core_request *request, int error, ProtobufCMessage *response)
{
    struct member *m = request->owner;
    (void)response;
    if (error == 0) {
        ledger_acknowledge(m, (unsigned)(request - m->trial->writes));
    }
}

static bool takes_clients(const struct member *m)
{
    return member_runs(m) && core_ready(m->machine.core) && !machine_is_paused(&m->machine);
}

void member_write(struct member *m)
{
    struct trial *t = m->trial;
    if (!takes_clients(m) || t->over) {
        return;
    }
    CHECK(t->write_count < WRITES_MAX);
    uint8_t value[VALUE_BYTES];
    write_value(t->write_count, value);
    struct core_request *request = &t->writes[t->write_count++];
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    put.key = (ProtobufCBinaryData){KEY_BYTES, value + VALUE_BYTES - KEY_BYTES};
    put.value = (ProtobufCBinaryData){sizeof value, value};
    internal.put = &put;
    *request = (struct core_request){.done = written, .owner = m};
    (void)core_propose(m->machine.core, request, &internal);
    m->machine.dirty = true;
}

void trial_send_writes(struct trial *t)
{
    each_member(m, t)
    {
        member_write(m);
    }
}

void trial_write(struct trial *t)
{
    trial_send_writes(t);
    trial_advance(t, WRITE_MS);
}

static void read_done(struct core_request *request, int error, ProtobufCMessage *response)
{
    (void)response;
    ((struct member *)request->owner)->serves = error == 0;
}

void trial_probe(struct trial *t)
{
    struct core_request reads[MACHINES_MAX] = {0};
    each_member(m, t)
    {
        m->serves = false;
        if (takes_clients(m)) {
            reads[m->machine.slot] = (struct core_request){.done = read_done, .owner = m};
            (void)core_barrier(m->machine.core, &reads[m->machine.slot]);
            m->machine.dirty = true;
        }
    }
    network_settle(&t->network);
    each_member(m, t)
    {
        if (member_runs(m)) {
            core_cancel(m->machine.core, &reads[m->machine.slot]);
        }
    }
}

/* --- what a member has -------------------------------------------------------------------------------------------- */

static struct holdings holdings_of(const struct trial *t, struct kv *kv)
{
    struct holdings holdings = {0};
    struct buffer encoded = {0};
    for (unsigned number = 0; number < t->write_count; number++) {
        struct row_fields row;
        uint8_t value[VALUE_BYTES];
        write_value(number, value);
        encoded.len = 0;
        if (kv_row_at(kv, bytes_of(value + VALUE_BYTES - KEY_BYTES, KEY_BYTES), kv_revision(kv), &encoded) != 0) {
            continue;
        }
        CHECK(row_decode(buffer_bytes(&encoded), &row) == 0);
        write_set_add(&holdings.present, number);
        if (bytes_equal(row.value, bytes_of(value, sizeof value))) {
            write_set_add(&holdings.right, number);
        }
    }
    buffer_free(&encoded);
    return holdings;
}

struct holdings member_applied(const struct member *m)
{
    return holdings_of(m->trial, core_kv(m->machine.core));
}

static int apply_entry(void *replay, const struct raft_entry *entry)
{
    return replay_entry(replay, entry);
}

/* As cmd/files/member_files.c: every entry that follows the database without a gap. Returns whether there were any. */
static bool apply_wal(const struct wal_config *wal, struct backend *backend)
{
    struct replay *replay;
    struct wal_salvage salvage;
    uint64_t end;
    CHECK(replay_open(backend, &replay, NULL) == 0);
    const uint64_t index = replay_at(replay).index;
    const bool readable = wal_salvage_after(wal, index, &salvage, &end, NULL) == 0;
    const bool follows = readable && salvage.first_index <= index + 1 && salvage.last_index > index &&
                         (index > 0 || !salvage.has_first_term_checkpoint);
    if (follows) {
        CHECK(wal_salvage_replay(&salvage, index + 1, apply_entry, replay, NULL) == 0 && replay_end(replay) == 0);
    }
    if (readable) {
        wal_salvage_free(&salvage);
    }
    replay_free(replay);
    return follows;
}

/* In place of a corrupt database it takes the spare one, or else an empty one. NULL if the files give no database. */
static struct backend *member_recover(struct member *m)
{
    const struct volume *volume = &m->machine.volume;
    const struct wal_config wal = machine_wal(&m->machine, volume);
    const bool is_sound = volume->backend != NULL && volume->fault == BACKEND_SOUND, has_spare = volume->spare.len > 0;
    struct backend *backend = is_sound    ? memory_backend_copy(volume->backend, backend_open_memory())
                              : has_spare ? volume_open_spare(volume)
                                          : backend_open_memory();
    memory_fs_quiet(volume->disk, true);
    const bool applied = apply_wal(&wal, backend);
    memory_fs_quiet(volume->disk, false);
    if (is_sound || has_spare || applied) {
        return backend;
    }
    backend_close(backend);
    return NULL;
}

struct write_set member_holds(struct member *m)
{
    struct backend *backend = member_recover(m);
    struct kv *kv;
    if (backend == NULL) {
        return (struct write_set){0};
    }
    CHECK(kv_open(&(struct kv_config){.member_id = 1}, backend, &kv, NULL) == 0);
    const struct write_set right = holdings_of(m->trial, kv).right;
    memory_kv_close(kv);
    return right;
}

static int note_entry(void *writes, const struct raft_entry *entry)
{
    uint8_t value[VALUE_BYTES];
    write_value(0, value);
    const struct bytes data = shared_bytes(entry->data);
    const uint8_t *found = data.len > 0 ? memmem(data.data, data.len, value, VALUE_BYTES - KEY_BYTES) : NULL;
    if (found != NULL) {
        write_set_add(writes, get_be32(found + VALUE_BYTES - KEY_BYTES));
    }
    return 0;
}

struct write_set member_stores(struct member *m)
{
    const struct volume *volume = &m->machine.volume;
    const struct wal_config wal = machine_wal(&m->machine, volume);
    struct write_set writes = member_holds(m);
    struct wal_salvage salvage;
    memory_fs_quiet(volume->disk, true);
    if ((volume->fault != BACKEND_SOUND || volume->backend == NULL) && wal_salvage(&wal, &salvage, NULL) == 0) {
        CHECK(wal_salvage_replay(&salvage, salvage.first_index, note_entry, &writes, NULL) == 0);
        wal_salvage_free(&salvage);
    }
    memory_fs_quiet(volume->disk, false);
    return writes;
}

bool source_of(struct member *m, struct source *out)
{
    struct backend *backend = m->machine.volume.fault == BACKEND_SOUND ? member_recover(m) : NULL;
    *out = (struct source){0};
    if (backend == NULL) {
        return false;
    }
    memory_snapshot_of(backend, &out->snapshot);
    struct kv *kv;
    CHECK(kv_open(&(struct kv_config){.member_id = 1}, backend, &kv, NULL) == 0);
    out->writes = holdings_of(m->trial, kv).right;
    out->revision = kv_revision(kv);
    memory_kv_close(kv);
    return true;
}

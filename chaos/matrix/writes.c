/* The clients' writes and reads, and which writes a member's files hold. */
#include "chaos/matrix/matrix_impl.h"

#include "base/check.h"
#include "core/member/replay.h"
#include "kv/mvcc/row.h"

/* --- clients ------------------------------------------------------------------------------------------------------ */

/* Long enough for a few writes to fill a short WAL segment. */
void write_value(unsigned number, uint8_t value[VALUE_BYTES])
{
    memset(value, '0' + (int)number, VALUE_BYTES);
}

/* A cluster whose databases are all corrupt still takes writes, but no file that can be read has them. */
static bool has_sound_backend(struct trial *t, unsigned incarnation)
{
    each_member(m, t)
    {
        if (member_runs(m) && m->incarnation == incarnation && m->machine.volume.fault == BACKEND_SOUND) {
            return true;
        }
    }
    return false;
}

static void written(struct core_request *request, int error, ProtobufCMessage *response)
{
    struct member *m = request->owner;
    struct trial *t = m->trial;
    struct write *write = container_of(request, struct write, request);
    (void)response;
    if (error == 0) {
        const unsigned number = (unsigned)(write - t->writes);
        write->incarnation = m->incarnation;
        t->acknowledged |= write_bit(number);
        t->required |= has_sound_backend(t, m->incarnation) ? write_bit(number) : 0;
        trial_note(t, "m%u acknowledges write %u", m->machine.slot, number);
    }
}

void member_write(struct member *m)
{
    struct trial *t = m->trial;
    if (!member_runs(m) || !core_ready(m->machine.core)) {
        return;
    }
    CHECK(t->write_count < WRITES_MAX);
    uint8_t key = (uint8_t)t->write_count, value[VALUE_BYTES];
    struct core_request *request = &t->writes[t->write_count++].request;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    write_value(key, value);
    put.key = (ProtobufCBinaryData){1, &key};
    put.value = (ProtobufCBinaryData){sizeof value, value};
    internal.put = &put;
    *request = (struct core_request){.done = written, .owner = m};
    (void)core_propose(m->machine.core, request, &internal);
    m->machine.dirty = true;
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
        if (member_runs(m) && core_ready(m->machine.core)) {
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

struct holdings holdings_of(struct kv *kv)
{
    struct holdings holdings = {0};
    struct buffer encoded = {0};
    for (unsigned number = 0; number < WRITES_MAX; number++) {
        const uint8_t key = (uint8_t)number;
        struct row_fields row;
        uint8_t value[VALUE_BYTES];
        encoded.len = 0;
        if (kv_row_at(kv, bytes_of(&key, 1), kv_revision(kv), &encoded) == 0) {
            CHECK(row_decode(buffer_bytes(&encoded), &row) == 0);
            write_value(key, value);
            holdings.present |= write_bit(key);
            holdings.right |= bytes_equal(row.value, bytes_of(value, sizeof value)) ? write_bit(key) : 0;
        }
    }
    buffer_free(&encoded);
    return holdings;
}

static int apply_entry(void *replay, const struct raft_entry *entry)
{
    return replay_entry(replay, entry);
}

/* As cmd/kedgeutl/member_files.c: every entry that follows the database without a gap. Returns whether there were any. */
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

/* In place of a corrupt database it takes the spare one, or else an empty one. */
struct backend *member_recover(struct member *m)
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

uint64_t member_holds(struct member *m)
{
    struct backend *backend = member_recover(m);
    struct kv *kv;
    if (backend == NULL) {
        return 0;
    }
    CHECK(kv_open(&(struct kv_config){.member_id = 1}, backend, &kv, NULL) == 0);
    const uint64_t right = holdings_of(kv).right;
    memory_kv_close(kv);
    return right;
}

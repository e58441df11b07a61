/* Gives a member the volume that its state in the cell describes. */
#include "chaos/matrix/matrix_impl.h"

#include "base/check.h"
#include "kv/mvcc/row.h"
#include <stdlib.h>

/* --- a wrong value ------------------------------------------------------------------------------------------------ */

struct altering {
    struct backend *backend;
    uint8_t change;
    bool done;
};

static bool alter_row(void *arg, struct bytes key, struct bytes encoded)
{
    struct altering *a = arg;
    struct row_fields row;
    struct buffer copy = {0};
    uint8_t value[VALUE_BYTES];
    write_value(WRITE_ALTERED, value);
    if (row_decode(encoded, &row) != 0 || !bytes_equal(row.value, bytes_of(value, sizeof value))) {
        return true;
    }
    buffer_append(&copy, encoded.data, encoded.len);
    copy.data[row.value.data - encoded.data] ^= a->change;
    struct backend_op put = {BACKEND_PUT, BACKEND_KEY, key, buffer_bytes(&copy)};
    a->done = backend_commit(a->backend, &(struct backend_batch){.ops = &put, .count = 1}) == 0;
    buffer_free(&copy);
    return false;
}

static void alter_value(struct member *m)
{
    struct altering a = {.backend = m->machine.volume.backend,
                         .change = (uint8_t)(m->trial->options.wrong_alike ? 1 : 1 + m->machine.slot)};
    struct backend_read *read;
    CHECK(backend_read_begin(a.backend, &read) == 0);
    (void)backend_scan(read, BACKEND_KEY, (struct bytes){0}, alter_row, &a);
    backend_read_end(read);
    CHECK(a.done);
}

/* --- the WAL ------------------------------------------------------------------------------------------------------ */

struct wal_files {
    struct memory_fs *disk;
    struct arena arena;
    const char *paths[32]; /* oldest first */
    size_t count;
};

static struct wal_files list_segments(struct memory_fs *disk)
{
    struct wal_files files = {.disk = disk};
    char *names = memory_fs_names(disk, HOST_WAL_DIR), *rest = NULL;
    for (char *name = strtok_r(names, " ", &rest); name != NULL; name = strtok_r(NULL, " ", &rest)) {
        const char *suffix = strchr(name, '.');
        if (suffix != NULL && strcmp(suffix, ".wal") == 0) {
            CHECK(files.count < sizeof files.paths / sizeof files.paths[0]);
            files.paths[files.count++] = arena_printf(&files.arena, HOST_WAL_DIR "/%s", name);
        }
    }
    free(names);
    return files;
}

/* The offset of the first write from `first` on in this segment, or SIZE_MAX. */
static size_t find_write(const struct wal_files *files, size_t segment, unsigned first)
{
    const struct bytes content = memory_fs_get(files->disk, files->paths[segment]);
    for (unsigned number = first; number < ORIGIN_WRITES; number++) {
        uint8_t value[VALUE_BYTES];
        write_value(number, value);
        const uint8_t *found = memmem(content.data, content.len, value, sizeof value);
        if (found != NULL) {
            return (size_t)(found - content.data);
        }
    }
    return SIZE_MAX;
}

/* The gap is in a write that the database has applied, or in a later one. If the WAL has released them all, it is in the
 * first record. */
static void make_gap(struct member *m)
{
    struct wal_files files = list_segments(m->machine.volume.disk);
    const unsigned first = random_below(&m->trial->random, 2) == 0 ? WRITE_AFTER_BACKUP : WRITE_AFTER_COPY + 1;
    size_t segment = 0, offset = SIZE_MAX;
    while (segment < files.count && (offset = find_write(&files, segment, first)) == SIZE_MAX) {
        segment++;
    }
    memory_fs_overwrite(files.disk, files.paths[offset == SIZE_MAX ? 0 : segment], offset == SIZE_MAX ? 12 : offset,
                        bytes_str("#"));
    arena_free(&files.arena);
}

/* The last segment is cut short, or its end reads as zeros, which looks like a torn write. */
static void lose_end(struct member *m)
{
    struct wal_files files = list_segments(m->machine.volume.disk);
    const char *path = files.paths[files.count - 1];
    const size_t found = find_write(&files, files.count - 1, ORIGIN_WRITES - 2),
                 offset = found == SIZE_MAX ? 12 : found;
    const size_t len = memory_fs_get(files.disk, path).len - offset;
    if (random_below(&m->trial->random, 2) == 0) {
        memory_fs_shorten(files.disk, path, offset);
    } else {
        memory_fs_overwrite(files.disk, path, offset, bytes_of(arena_zalloc(&files.arena, len), len));
    }
    arena_free(&files.arena);
}

/* --- a member ----------------------------------------------------------------------------------------------------- */

void member_empty(struct member *m)
{
    member_stop(m);
    volume_free(&m->machine.volume);
    m->machine.volume = volume_new();
    each_member(other, m->trial)
    {
        if (other->forgot) {
            m->trial->incarnations[other->incarnation].term = 0; /* an old copy and an empty host can repeat a term */
        }
    }
    m->trial->incarnations[m->incarnation].lost_disk = true;
    m->incarnation = m->overtaken = m->dismissed = INCARNATION_NONE;
    m->forgot = m->founded_alone = false;
    m->trial->ledger.is_due = true;
}

size_t member_restore(struct member *m, const struct source *source, unsigned slots, unsigned incarnation,
                      struct snapshot_restore_config config)
{
    struct arena arena = {0};
    struct snapshot_memory memory;
    struct snapshot_restore_result result;
    snapshot_memory_init(&memory, buffer_bytes(&source->snapshot));
    volume_free(&m->machine.volume);
    config.source = &memory.source;
    config.skip_hash_check = true;
    const char *error = machine_restore(&m->machine, slots, config, &m->machine.volume, &result, &arena);
    CHECK(error == NULL, "%s", error);
    m->incarnation = incarnation;
    m->forgot = m->founded_alone = false;
    m->trial->ledger.is_due = true;
    arena_free(&arena);
    return result.member_count;
}

void member_give_state(struct member *m, enum member_state state)
{
    const struct trial *t = m->trial;
    struct machine *machine = &m->machine;
    const bool has_data = state != STATE_EMPTY && state != STATE_DOWN && state != STATE_RESTORED;
    const struct volume *volumes = state == STATE_OLD ? t->origin->old_volumes : t->origin->volumes;
    machine->volume = has_data ? volume_copy(&volumes[machine->slot]) : volume_new();
    machine->flags = t->origin->flags[machine->slot];
    machine->flags.forces = state == STATE_FORCED;
    m->incarnation = has_data ? INCARNATION_ORIGIN : INCARNATION_NONE;
    m->forgot = state == STATE_OLD || state == STATE_WAL_END;
    if (state == STATE_CORRUPT) {
        machine->volume.fault = t->options.latent ? BACKEND_LATENT : BACKEND_CORRUPT;
    } else if (state == STATE_WRONG) {
        alter_value(m);
    } else if (state == STATE_WAL_GAP) {
        make_gap(m);
    } else if (state == STATE_WAL_END) {
        lose_end(m);
    } else if (state == STATE_RESTORED) {
        member_restore(m, &t->origin->backup, trial_slots(t), INCARNATION_RESTORED,
                       (struct snapshot_restore_config){0});
    }
}

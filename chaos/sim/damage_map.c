/* Maps a member's WAL before it is damaged. Every write that follows a sync starts with a CRC record, so these records
 * divide the log into writes. Only durable bytes count, because a power loss may follow the damage. */
#include "base/crc32c.h"
#include "base/pb/wire.h"
#include "chaos/sim/sim_impl.h"
#include "raft/wal/wal_record.h"
#include "tests/support/memory_fs.h"
#include <stdlib.h>

enum { ENTRY_INDEX_FIELD = 3 };

static uint64_t entry_index(struct bytes entry)
{
    struct wire_field field;
    while (wire_next(&entry, &field) > 0) {
        if (field.tag == WIRE_TAG(ENTRY_INDEX_FIELD, WIRE_VARINT)) {
            return field.number;
        }
    }
    return 0;
}

/* The size of the frame at the start of `in`, or 0 if there is none. */
static size_t read_frame(struct bytes in, struct wal_record *record)
{
    uint64_t len, pad;
    bool valid = in.len > 8 && wal_record_length(get_le64(in.data), &len, &pad) && len > 0 && len + pad <= in.len - 8 &&
                 wal_record_decode(bytes_of(in.data + 8, (size_t)len), record) == 0;
    return valid ? (size_t)(8 + len + pad) : 0;
}

/* Returns the offset after the last valid record. */
static size_t scan_segment(struct sim_wal_map *map, size_t number, struct bytes content, uint64_t applied)
{
    struct wal_record record;
    size_t offset = 0, size;
    uint32_t crc = 0;
    for (; offset < content.len && (size = read_frame(bytes_skip(content, offset), &record)) > 0; offset += size) {
        crc = offset == 0 ? record.crc : record.data.len == 0 ? crc : crc32c(crc, record.data.data, record.data.len);
        if (crc != record.crc) {
            break;
        }
        if (record.type == WAL_RECORD_CRC) {
            map->last_write = SIM_PLACE(number, offset);
        } else if (record.type == WAL_RECORD_ENTRY && map->applied_write == UINT64_MAX &&
                   entry_index(record.data) >= applied) {
            map->applied_write = map->last_write;
        }
    }
    return offset;
}

void sim_wal_map(struct sim_member *m, uint64_t applied, struct sim_wal_map *out)
{
    char *names = memory_fs_names(m->disk, SIM_WAL_DIR), *rest = NULL;
    *out = (struct sim_wal_map){.applied_write = UINT64_MAX};
    for (char *name = strtok_r(names, " ", &rest); name != NULL; name = strtok_r(NULL, " ", &rest)) {
        const char *suffix = strchr(name, '.');
        if (suffix != NULL && strcmp(suffix, ".wal") == 0) {
            char *path = mem_printf("%s/%s", SIM_WAL_DIR, name);
            size_t bytes = scan_segment(out, out->count, memory_fs_get_durable(m->disk, path), applied);
            out->segments = mem_realloc(out->segments, (out->count + 1) * sizeof *out->segments);
            out->segments[out->count++] = (struct sim_segment){path, bytes};
        }
    }
    if (out->applied_write == UINT64_MAX) {
        out->applied_write = out->last_write;
    }
    free(names);
}

void sim_wal_map_free(struct sim_wal_map *map)
{
    for (size_t i = 0; i < map->count; i++) {
        free(map->segments[i].path);
    }
    free(map->segments);
}

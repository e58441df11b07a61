/* The time of the last client write, as an extra field around each hard state record (wal.md "Write time"). */
#include "base/crc32c.h"
#include "base/pb/wire.h"
#include "raft/wal/wal_impl.h"
#include <stdlib.h>

enum { TIME_FIELD = 14, TIME_BYTES = 8, FIELD_BYTES = TIME_BYTES + 4 };

void wal_set_write_time(struct wal *w, int64_t wall_ms)
{
    w->write_ms = wall_ms;
    w->write_time_waits = wall_ms != 0;
}

/* The record's checksum covers only its data, so the field has one of its own. It precedes the data, which keeps the end
 * of the record as wal_record_torn expects it. */
size_t wal_write_time_frame(uint8_t out[WAL_STATE_FRAME_MAX], int64_t write_ms, uint32_t crc, struct bytes state)
{
    uint8_t *p = out + 8;
    size_t pad;
    p += wire_put_number(p, 1, WAL_RECORD_STATE);
    p += wire_put_number(p, 2, crc);
    if (write_ms != 0) {
        p += wire_put_head(p, TIME_FIELD, FIELD_BYTES);
        put_be64(p, (uint64_t)write_ms);
        put_be32(p + TIME_BYTES, crc32c(crc, p, TIME_BYTES));
        p += FIELD_BYTES;
    }
    p += wire_put_head(p, 3, state.len);
    memcpy(p, state.data, state.len);
    p += state.len;
    put_le64(out, wal_record_length_word((uint64_t)(p - out - 8), &pad));
    memset(p, 0, pad);
    return (size_t)(p - out) + pad;
}

/* Entries without a dated hard state after them are a torn write, or come from etcd or an older release. */
void wal_write_time_read(struct wal *w, const struct wal_record *record, struct bytes frame)
{
    struct bytes fields = bytes_skip(frame, 8);
    struct wire_field field;
    if (record->type == WAL_RECORD_ENTRY || record->type == WAL_RECORD_STATE) {
        w->write_ms = 0;
    }
    while (record->type == WAL_RECORD_STATE && wire_next(&fields, &field) > 0) {
        if (field.tag == WIRE_TAG(TIME_FIELD, WIRE_BYTES) && field.bytes.len == FIELD_BYTES &&
            get_be32(field.bytes.data + TIME_BYTES) == crc32c(record->crc, field.bytes.data, TIME_BYTES)) {
            w->write_ms = (int64_t)(get_be64(field.bytes.data) & (INT64_MAX >> 8));
        }
    }
}

int64_t wal_write_time(const struct wal *w)
{
    return w->write_ms;
}

int64_t wal_modified_ms(const struct wal_config *config)
{
    struct wal_name *names = NULL;
    size_t count = 0;
    int64_t modified_ms = 0;
    if (config->fs->modified_ms != NULL && wal_names_list(config->fs, config->dir, &names, &count) == 0 && count > 0) {
        char name[WAL_NAME_BYTES];
        wal_name_format(name, names[count - 1]);
        char *path = mem_printf("%s/%s", config->dir, name);
        modified_ms = config->fs->modified_ms(config->fs, path);
        free(path);
    }
    free(names);
    return modified_ms;
}

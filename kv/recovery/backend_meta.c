/* Reads and writes the backend's metadata about its WAL. */
#include "kv/recovery/backend_meta.h"

#include "base/crc32c.h"

static const char row_name[] = "last-entry";

struct kv_entry_mark kv_entry_mark(uint64_t index, struct bytes data)
{
    size_t len = data.len < KV_ENTRY_MARK_BYTES ? data.len : KV_ENTRY_MARK_BYTES;
    return (struct kv_entry_mark){.index = index, .crc = crc32c(0, data.data + data.len - len, len)};
}

struct backend_op kv_entry_mark_row(struct kv_entry_mark mark, uint8_t value[KV_ENTRY_MARK_SIZE])
{
    put_be64(value, mark.index);
    put_be32(value + 8, mark.crc);
    return (struct backend_op){BACKEND_PUT, BACKEND_KEDGE, bytes_str(row_name), bytes_of(value, KV_ENTRY_MARK_SIZE)};
}

struct kv_entry_mark kv_entry_mark_read(struct backend_read *read)
{
    struct bytes value;
    if (backend_get(read, BACKEND_KEDGE, bytes_str(row_name), &value) != 0 || value.len != KV_ENTRY_MARK_SIZE) {
        return (struct kv_entry_mark){0};
    }
    return (struct kv_entry_mark){.index = get_be64(value.data), .crc = get_be32(value.data + 8)};
}

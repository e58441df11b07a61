/* The checksum of a record, because LMDB has none. backend_lmdb_impl.h describes what it covers. */
#include "base/crc32c.h"
#include "kv/backend/lmdb/backend_lmdb_impl.h"

/* The CRC of the table's name, cached. A race is harmless, because every thread computes the same value. */
static uint32_t table_crc(enum backend_table table)
{
    static _Atomic uint64_t known[BACKEND_TABLES]; /* bit 32 marks a computed value */
    uint64_t k = atomic_load_explicit(&known[table], memory_order_relaxed);
    if (k == 0) {
        struct bytes name = bytes_str(backend_table_name(table));
        k = crc32c(0, name.data, name.len) | (uint64_t)1 << 32;
        atomic_store_explicit(&known[table], k, memory_order_relaxed);
    }
    return (uint32_t)k;
}

uint32_t lmdb_row_crc(enum backend_table table, struct bytes key, struct bytes value)
{
    const uint8_t key_len[2] = {(uint8_t)key.len, (uint8_t)(key.len >> 8)};
    uint32_t crc = crc32c(table_crc(table), key_len, sizeof key_len);
    crc = crc32c(crc, key.data, key.len <= BACKEND_KEY_MAX ? key.len : BACKEND_KEY_MAX);
    return crc32c(crc, value.data, value.len);
}

bool lmdb_row_open(enum backend_table table, struct bytes key, struct bytes stored, struct bytes *value)
{
    if (stored.len < LMDB_ROW_CRC) {
        return false;
    }
    *value = bytes_of(stored.data, stored.len - LMDB_ROW_CRC);
    uint32_t crc;
    memcpy(&crc, stored.data + value->len, sizeof crc);
#if __BYTE_ORDER__ == __ORDER_BIG_ENDIAN__
    crc = __builtin_bswap32(crc);
#endif
    return crc == lmdb_row_crc(table, key, *value);
}

void lmdb_row_seal(enum backend_table table, struct bytes key, struct bytes value, uint8_t *to)
{
    uint32_t crc = lmdb_row_crc(table, key, value);
#if __BYTE_ORDER__ == __ORDER_BIG_ENDIAN__
    crc = __builtin_bswap32(crc);
#endif
    if (value.len > 0) {
        memcpy(to, value.data, value.len);
    }
    memcpy(to + value.len, &crc, sizeof crc);
}

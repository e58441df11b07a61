/* Records of the table `lease`: 8-byte big endian id -> leasepb.Lease {1 ID, 2 TTL, 3 RemainingTTL}. The three integers
 * are encoded and decoded by hand, so that a start with many leases avoids the protobuf decoder. */
#include "kv/lease/lease_impl.h"

static size_t put_field(uint8_t *p, uint8_t field, int64_t value)
{
    if (value == 0) {
        return 0;
    }
    p[0] = (uint8_t)(field << 3);
    return 1 + varint_put(p + 1, (uint64_t)value);
}

void lease_row_key(int64_t id, uint8_t key[LEASE_ROW_KEY_BYTES])
{
    put_be64(key, (uint64_t)id);
}

void lease_row_make(int64_t id, int64_t ttl_s, int64_t remaining_ttl_s, struct lease_row *out)
{
    lease_row_key(id, out->key);
    size_t n = put_field(out->value, 1, id);
    n += put_field(out->value + n, 2, ttl_s);
    n += put_field(out->value + n, 3, remaining_ttl_s);
    out->value_len = n;
}

bool lease_row(const struct lease_table *t, int64_t id, struct lease_row *out)
{
    const struct lease *l = lease_find(t, id);
    if (l != NULL) {
        lease_row_make(id, l->ttl_s, l->remaining_ttl_s, out);
    }
    return l != NULL;
}

/* Unknown fields would be lost when the record is rewritten, so they count as corruption. */
int lease_row_decode(struct bytes key, struct bytes value, int64_t *id, int64_t *ttl_s, int64_t *remaining_ttl_s)
{
    int64_t fields[4] = {0};
    while (value.len > 0) {
        uint64_t tag, number;
        size_t n = varint_get(value, &tag);
        if (n == 0 || (tag & 7) != 0 || tag >> 3 < 1 || tag >> 3 > 3) {
            return ERR_CORRUPT_DATA;
        }
        value = bytes_skip(value, n);
        n = varint_get(value, &number);
        if (n == 0) {
            return ERR_CORRUPT_DATA;
        }
        value = bytes_skip(value, n);
        fields[tag >> 3] = (int64_t)number;
    }
    if (key.len != LEASE_ROW_KEY_BYTES || (int64_t)get_be64(key.data) != fields[1] || fields[1] == 0) {
        return ERR_CORRUPT_DATA;
    }
    if (fields[2] > LEASE_TTL_MAX_S || fields[3] > LEASE_TTL_MAX_S) {
        return ERR_CORRUPT_DATA;
    }
    *id = fields[1];
    *ttl_s = fields[2];
    *remaining_ttl_s = fields[3];
    return 0;
}

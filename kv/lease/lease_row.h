/* Encodes and decodes a lease's record in the backend. */
#ifndef KV_LEASE_LEASE_ROW_H
#define KV_LEASE_LEASE_ROW_H

#include "base/bytes.h"

/* ERR_CORRUPT_DATA, or 0 with the three fields. */
int lease_row_decode(struct bytes key, struct bytes value, int64_t *id, int64_t *ttl_s, int64_t *remaining_ttl_s);

#endif

/* Encodes and decodes a lease's record in the backend. */
#ifndef KV_LEASE_LEASE_ROW_H
#define KV_LEASE_LEASE_ROW_H

#include "base/bytes.h"

/* Decodes the three fields. 0 or ERR_CORRUPT_DATA. */
int lease_row_decode(struct bytes key, struct bytes value, int64_t *id, int64_t *ttl_s, int64_t *remaining_ttl_s);

#endif

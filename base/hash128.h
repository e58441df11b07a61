/* A 128-bit hash for tables that store the hash instead of the key. With a billion keys, the chance of a collision
 * is about 1 in 10^20. It does not resist deliberately constructed collisions. */
#ifndef BASE_HASH128_H
#define BASE_HASH128_H

#include "base/bytes.h"

void hash128(struct bytes key, uint64_t out[2]);

#endif

/* Shared by the writer and the parser of the index cache (kv/index/index_cache_format.h describes the format). */
#ifndef KV_INDEX_INDEX_CACHE_FORMAT_IMPL_H
#define KV_INDEX_INDEX_CACHE_FORMAT_IMPL_H

#include "kv/index/index_impl.h"

enum { INDEX_CACHE_NAME = 9, INDEX_CACHE_HEAD = INDEX_CACHE_NAME + 8 + 4, INDEX_CACHE_FRAME = 8 };
void index_cache_head(uint8_t head[INDEX_CACHE_HEAD], int64_t revision);

enum { INDEX_LEASE_NONE, INDEX_LEASE_IN_ROW, INDEX_LEASE_KNOWN };

#endif

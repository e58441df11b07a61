/* How a file of LMDB's is told from others: it begins with two meta pages, and behind the head that all pages have,
 * these have a magic number, in the machine's own byte order. */
#ifndef KV_BACKEND_LMDB_LMDB_FILE_H
#define KV_BACKEND_LMDB_LMDB_FILE_H

#include "base/bytes.h"

enum {
    LMDB_FILE_MAGIC_AT = 16,
    LMDB_FILE_META_BEGIN = LMDB_FILE_MAGIC_AT + sizeof(uint32_t),
    LMDB_FILE_META_END = 152, /* what follows in the page is never written again */
    LMDB_FILE_PAGE_LEAST = 512,
    LMDB_FILE_PAGE_MOST = 32768, /* also where the machine's are larger */
};

/* page: LMDB_FILE_META_BEGIN bytes at least. */
static inline bool lmdb_file_is_meta(const uint8_t *page)
{
    uint32_t magic;
    memcpy(&magic, page + LMDB_FILE_MAGIC_AT, sizeof magic);
    return magic == 0xBEEFC0DEu;
}

#endif

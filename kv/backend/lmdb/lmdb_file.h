/* Recognizes an LMDB file. It starts with two meta pages, which have a magic number in native byte order after the
 * page header. */
#ifndef KV_BACKEND_LMDB_LMDB_FILE_H
#define KV_BACKEND_LMDB_LMDB_FILE_H

#include "base/bytes.h"

enum {
    LMDB_FILE_MAGIC_AT = 16,
    LMDB_FILE_META_BEGIN = LMDB_FILE_MAGIC_AT + sizeof(uint32_t),
    LMDB_FILE_META_END = 152, /* the rest of the page is never rewritten */
    LMDB_FILE_PAGE_LEAST = 512,
    LMDB_FILE_PAGE_MOST = 32768, /* even if the system's page size is larger */
};

/* `page` must have at least LMDB_FILE_META_BEGIN bytes. */
static inline bool lmdb_file_is_meta(const uint8_t *page)
{
    uint32_t magic;
    memcpy(&magic, page + LMDB_FILE_MAGIC_AT, sizeof magic);
    return magic == 0xBEEFC0DEu;
}

#endif

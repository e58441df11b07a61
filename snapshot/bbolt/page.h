/* The layout of bbolt's pages (bbolt.md "Pages"): encoding and decoding, without I/O. Numbers are little-endian on
 * every architecture. Offsets are not validated here; the reader does that (snapshot/bbolt/reader.h). */
#ifndef SNAPSHOT_BBOLT_PAGE_H
#define SNAPSHOT_BBOLT_PAGE_H

#include "base/bytes.h"

enum {
    PAGE_BYTES = 4096,     /* the page size that kedge writes */
    PAGE_BYTES_MIN = 1024, /* the reader accepts any power of two from MIN to MAX */
    PAGE_BYTES_MAX = 1 << 24,
    PAGE_HEAD = 16,     /* the page header: id, flags, count, overflow */
    PAGE_ELEMENT = 16,  /* a leaf or branch element */
    PAGE_META_END = 80, /* the page header plus the meta fields */
    PAGE_BUCKET = 16,   /* a bucket's value: root page, sequence */
    PAGE_KEY_MAX = 32768,
    PAGE_COUNT_LIST = 0xffff, /* as a freelist's count: the real count is the list's first number */
};

enum page_flags { PAGE_BRANCH = 0x01, PAGE_LEAF = 0x02, PAGE_META = 0x04, PAGE_FREELIST = 0x10 };

#define PAGE_NO_FREELIST UINT64_MAX
#define PAGE_ELEMENT_BUCKET 1u /* in a leaf element's flags */

struct page_head {
    uint64_t id;
    uint16_t flags, count;
    uint32_t overflow; /* the number of following pages that belong to this one */
};

struct page_meta {
    uint32_t page_bytes;
    uint64_t root, sequence; /* of the root bucket, which lists all buckets */
    uint64_t freelist;       /* page, or PAGE_NO_FREELIST */
    uint64_t high_water;     /* the first page never used */
    uint64_t txid;
};

struct page_leaf_element {
    uint32_t flags;
    uint32_t pos; /* the key's offset from this element; the value follows the key */
    uint32_t key_len, value_len;
};

struct page_branch_element {
    uint32_t pos, key_len;
    uint64_t child;
};

void page_head_put(uint8_t *out, struct page_head head); /* PAGE_HEAD bytes */
struct page_head page_head_get(const uint8_t *in);
void page_leaf_put(uint8_t *out, struct page_leaf_element e); /* PAGE_ELEMENT bytes */
struct page_leaf_element page_leaf_get(const uint8_t *in);
void page_branch_put(uint8_t *out, struct page_branch_element e); /* PAGE_ELEMENT bytes */
struct page_branch_element page_branch_get(const uint8_t *in);
void page_bucket_put(uint8_t *out, uint64_t root); /* PAGE_BUCKET bytes, sequence 0 */

/* Writes the header and meta fields of page `id`: PAGE_META_END bytes. */
void page_meta_put(uint8_t *out, uint64_t id, const struct page_meta *meta);
/* Parses PAGE_META_END bytes. Returns NULL, or an error text for a wrong magic number, version or checksum. */
const char *page_meta_get(const uint8_t *in, struct page_meta *meta);

#endif

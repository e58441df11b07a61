/* Encodes and decodes a snapshot's outline. */
#include "snapshot/bbolt/outline.h"

static const char magic[] = "kedge outline 1";
enum { ROOTS_AT = PAGE_META_END + sizeof magic };

_Static_assert(SNAPSHOT_TABLES == 10, "other buckets need another magic, so that older members ignore the outline");

void outline_put(uint8_t *page, const uint64_t roots[SNAPSHOT_TABLES])
{
    memcpy(page + PAGE_META_END, magic, sizeof magic);
    for (size_t i = 0; i < SNAPSHOT_TABLES; i++) {
        put_be64(page + ROOTS_AT + 8 * i, roots[i]);
    }
}

bool outline_is_present(const uint8_t *page)
{
    return memcmp(page + PAGE_META_END, magic, sizeof magic) == 0;
}

void outline_get(const uint8_t *page, uint64_t roots[SNAPSHOT_TABLES])
{
    for (size_t i = 0; i < SNAPSHOT_TABLES; i++) {
        roots[i] = get_be64(page + ROOTS_AT + 8 * i);
    }
}

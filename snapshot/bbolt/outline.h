/* The outline of a snapshot that one member sends to another: the root page of each bucket, in the order of
 * snapshot_tables. A bucket's pages end with its root (snapshot/export.h), so the outline tells the receiver which
 * bucket a leaf belongs to as soon as it arrives.
 *
 * It follows the fields of the first meta page, where other readers do not look. etcd never passes it on, because bbolt
 * writes new meta pages for each snapshot. */
#ifndef SNAPSHOT_BBOLT_OUTLINE_H
#define SNAPSHOT_BBOLT_OUTLINE_H

#include "snapshot/bbolt/page.h"
#include "snapshot/tables.h"

/* In all three, `page` is the first PAGE_BYTES of the snapshot. */
void outline_put(uint8_t *page, const uint64_t roots[SNAPSHOT_TABLES]);
bool outline_is_present(const uint8_t *page);
/* The roots are not validated. */
void outline_get(const uint8_t *page, uint64_t roots[SNAPSHOT_TABLES]);

#endif

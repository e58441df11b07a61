/* Tells a flood from ordinary writes. */
#include "core/health/flood.h"

#include <stdbool.h>

#define FLOOD_KEYS_PER_S 100 /* the minimum rate of new keys that counts as a flood */
#define FLOOD_FULL_S 3600
#define HISTORY_FULL_S 600 /* shorter, because the next compaction frees overwritten values */

enum flood_kind flood_kind_of(const Kedgepb__Flood *flood, uint64_t size_bytes, uint64_t quota_bytes)
{
    if (flood == NULL || flood->full_in_s == 0 || flood->full_in_s >= FLOOD_FULL_S || flood->writes_per_s <= 0) {
        return FLOOD_NONE;
    }
    if (flood->new_keys_per_s >= FLOOD_KEYS_PER_S) {
        return FLOOD_KEYS;
    }
    if (flood->new_bytes_per_s > 0 &&
        (double)size_bytes + flood->new_bytes_per_s * FLOOD_FULL_S >= (double)quota_bytes) {
        return FLOOD_BYTES;
    }
    bool near = size_bytes >= quota_bytes / 100 * NEAR_QUOTA_PERCENT;
    return flood->full_in_s < HISTORY_FULL_S && !near ? FLOOD_HISTORY : FLOOD_NONE;
}

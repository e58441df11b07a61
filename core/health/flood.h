/* Decides whether writes are a flood. The diagnosis and the metrics share it.
 *
 * Any thread. */
#ifndef CORE_HEALTH_FLOOD_H
#define CORE_HEALTH_FLOOD_H

#include "core/health/vitals.pb-c.h"
#include "kv/usage/storage_quota.h"

#define GROWTH_FULL_S (3 * UINT64_C(86400)) /* slower growth is reported if it fills the quota within this time */

/* What will soon fill the quota: many new keys, few but large ones, or the history of keys that are overwritten. */
enum flood_kind { FLOOD_NONE, FLOOD_KEYS, FLOOD_BYTES, FLOOD_HISTORY };
enum flood_kind flood_kind_of(const Kedgepb__Flood *flood, uint64_t size_bytes, uint64_t quota_bytes);

#endif

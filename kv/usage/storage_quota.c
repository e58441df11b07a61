/* Computes the sizes that count against the storage quota, and decides whether a write fits. */
#include "kv/usage/storage_quota.h"

#define DEFAULT_QUOTA_BYTES (2ULL << 30)

static uint64_t excess(uint64_t bytes, uint64_t over)
{
    return bytes > over ? bytes - over : 0;
}

static uint64_t larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static uint64_t effective_quota(uint64_t limit, int64_t configured)
{
    if (configured < 0) {
        return limit;
    }
    const uint64_t quota = configured == 0 ? DEFAULT_QUOTA_BYTES : (uint64_t)configured;
    return limit != 0 && limit < quota ? limit : quota;
}

int64_t storage_quota_at_least(int64_t configured, uint64_t quota_bytes)
{
    return configured < 0 || quota_bytes > INT64_MAX ? -1
                                                     : (int64_t)larger(effective_quota(0, configured), quota_bytes);
}

/* Free pages count as full as the pages in use, so that dbSize stays level while compactions free pages and writes
 * reuse them. */
static uint64_t size_without_padding(const struct backend_stats *backend)
{
    if (backend->data_bytes >= backend->size_in_use_bytes) {
        return backend->size_bytes;
    }
    const double fill = (double)backend->data_bytes / (double)backend->size_in_use_bytes;
    return backend->data_bytes + (uint64_t)(fill * (double)excess(backend->size_bytes, backend->size_in_use_bytes));
}

struct storage_usage storage_quota_usage(struct backend_stats backend, int64_t configured)
{
    const uint64_t quota = effective_quota(backend.limit_bytes, configured);
    /* Padding takes address space, so it counts where it does not fit between the quota and the backend's limit. */
    const uint64_t most_padding = backend.limit_bytes == 0 ? UINT64_MAX : backend.limit_bytes - quota;
    return (struct storage_usage){
        .size_bytes = larger(size_without_padding(&backend), excess(backend.size_bytes, most_padding)),
        .size_in_use_bytes = larger(backend.data_bytes, excess(backend.size_in_use_bytes, most_padding)),
        .quota_bytes = quota,
    };
}

/* The margin keeps writes going during a defragmentation. It has a minimum, because any commit frees many pages.
 * Free pages count half here: the other half may have been padding, and a compaction must not stop writes. */
bool storage_quota_admits(struct backend_stats backend, int64_t configured, uint64_t cost)
{
    enum { MARGIN_PARTS = 16, LEAST_MARGIN_BYTES = 1 << 20 };
    const struct storage_usage usage = storage_quota_usage(backend, configured);
    if (usage.quota_bytes == 0) {
        return true;
    }
    const uint64_t margin = larger(usage.quota_bytes / MARGIN_PARTS, LEAST_MARGIN_BYTES);
    const bool file_fits = backend.limit_bytes == 0 || backend.size_bytes + cost < backend.limit_bytes + margin;
    /* An estimate refuses nothing. No batch is committed until the count is known, so backpressure bounds the excess. */
    if (backend.data_estimated) {
        return file_fits;
    }
    const uint64_t free_bytes = excess(backend.size_bytes, backend.size_in_use_bytes);
    const uint64_t needed = usage.size_in_use_bytes + cost;
    /* dbSize is lower if the pages are less than half full. It starts the defragmentation, so no refusal precedes it. */
    const bool free_pages_fit =
        needed + free_bytes / 2 < usage.quota_bytes + margin || usage.size_bytes + cost < usage.quota_bytes + margin;
    return needed < usage.quota_bytes && free_pages_fit && file_fits;
}

/* Provides the clock and the free disk space for WAL retention. */
#include "server/storage/wal_settings.h"

#include "base/log.h"
#include "base/os/clock.h"
#include "base/os/dir.h"
#include "base/text/size.h"
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#define LEAST_SEGMENT_BYTES (UINT64_C(64) << 10)
#define RETENTION_MS (UINT64_C(10) * 60 * 1000)

static uint64_t now_ms(void)
{
    return clock_monotonic_ns() / 1000000;
}

/* An error such as EMFILE says nothing about free space, so it must not cause WAL segments to be deleted. */
static uint64_t free_bytes(const struct log_jobs *log)
{
    int fd = open(log->retention.wal_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return UINT64_MAX;
    }
    uint64_t bytes = dir_free_bytes(fd);
    close(fd);
    return bytes;
}

struct log_retention wal_settings_retention(const struct config *config, const char *wal_dir, uint64_t checkpoint_index)
{
    return (struct log_retention){.age_ms = config->etcd_log_retention ? 0 : RETENTION_MS,
                                  .now_ms = now_ms,
                                  .free_bytes = free_bytes,
                                  .wal_dir = wal_dir,
                                  .checkpoint_index = checkpoint_index};
}

uint64_t wal_settings_segment_bytes(void)
{
    const char *text = getenv("KEDGE_TEST_WAL_SEGMENT_BYTES");
    uint64_t bytes = 0;
    if (text != NULL && (!size_parse(text, &bytes) || bytes < LEAST_SEGMENT_BYTES)) {
        log_fatal("KEDGE_TEST_WAL_SEGMENT_BYTES must be a size of at least 64KiB; it is meant for tests, so unset it");
    }
    return bytes;
}

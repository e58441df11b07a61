/* Reads the kernel's boot ID and the time of the boot. */
#include "base/os/boot.h"

#include "base/hash128.h"
#include "base/os/clock.h"
#include "base/os/read_file.h"

struct boot boot_now(void)
{
    struct buffer id = {0};
    uint64_t hash[2] = {0};
    if (read_file("/proc/sys/kernel/random/boot_id", 4096, &id, NULL) == 0) {
        hash128(buffer_bytes(&id), hash);
    }
    buffer_free(&id);
    return (struct boot){hash[0], (clock_wall_ns() - clock_read_ns(CLOCK_BOOTTIME)) / 1000000};
}

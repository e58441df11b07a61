/* The host's current boot. Within one boot, a change of its time shows by how much the wall clock was set. */
#ifndef BASE_OS_BOOT_H
#define BASE_OS_BOOT_H

#include <stdint.h>

struct boot {
    uint64_t id;     /* 0 = unknown */
    int64_t wall_ms; /* when it began, by the wall clock as it is set now */
};

struct boot boot_now(void);

#endif

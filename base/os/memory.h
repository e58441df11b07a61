/* How much memory this process may use: the machine's memory, or a lower cgroup limit (a container, or a systemd
 * unit with MemoryMax=). */
#ifndef BASE_OS_MEMORY_H
#define BASE_OS_MEMORY_H

#include <stddef.h>
#include <stdint.h>

/* Zeroed memory of many megabytes that is looked into at random, in large pages where the system has them: a look into
 * a small page costs a second one into the tables that say where it is. For as long as one piece of work. */
void *memory_map(size_t size);
void memory_unmap(void *memory, size_t size);

/* Whole pages that are not needed for now: what is read there next may be anything. Pages that were locked
 * (--memory-mlock) stay where the kernel is too old to let go of them. */
void memory_give_back(void *memory, size_t size);

uint64_t memory_limit(void);

/* The smallest limit of this process's control groups and of all above them, of either version; UINT64_MAX = none.
 * groups: what /proc/self/cgroup is; root: where the file systems stand, /sys/fs/cgroup. */
uint64_t memory_limit_of_groups(const char *groups, const char *root);

#endif

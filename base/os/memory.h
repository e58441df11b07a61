/* How much memory this process may use: the machine's memory, or a lower cgroup limit (a container, or a systemd
 * unit with MemoryMax=). */
#ifndef BASE_OS_MEMORY_H
#define BASE_OS_MEMORY_H

#include <stddef.h>
#include <stdint.h>

/* Maps a large zeroed region for temporary random access. It requests huge pages, which reduce TLB misses. */
void *memory_map(size_t size);
void memory_unmap(void *memory, size_t size);

/* Returns whole pages to the kernel; their contents become undefined. Older kernels cannot release locked pages
 * (--memory-mlock). */
void memory_give_back(void *memory, size_t size);

uint64_t memory_limit(void);

/* The smallest memory limit of this process's cgroups (v1 or v2) and their ancestors; UINT64_MAX = none. `groups` is
 * the path of /proc/self/cgroup, and `root` the cgroup mount point, /sys/fs/cgroup. */
uint64_t memory_limit_of_groups(const char *groups, const char *root);

#endif

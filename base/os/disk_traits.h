/* What the kernel says about the file system and the device below a file. The answers tune writes, and never decide
 * whether they are durable. */
#ifndef BASE_OS_DISK_TRAITS_H
#define BASE_OS_DISK_TRAITS_H

#include <stdbool.h>
#include <stddef.h>

/* True on XFS, and on ext4 unless it is known to have no journal. There, the first write to an allocated block makes
 * the next sync commit the journal, and later writes to that block do not. */
bool disk_journals_extents(int fd);

/* The smallest write that the device need not read first, in bytes; 0 = unknown. */
size_t disk_physical_sector_bytes(int fd);

#endif

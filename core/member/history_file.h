/* The history file: an empty file in the WAL directory, named "history-" and 16 hexadecimal digits. The database has
 * the history ID too (core/fence.h), so a member that loses either still knows which history it belongs to. The ID is
 * in the name because a name is written atomically and needs no free block. etcd ignores the file.
 *
 * One thread at a time for each directory. */
#ifndef CORE_MEMBER_HISTORY_FILE_H
#define CORE_MEMBER_HISTORY_FILE_H

#include "kv/kv.h"
#include "raft/wal/wal_fs.h"

#define HISTORY_FILE_PREFIX "history-"

/* *id is 0 if there is no such file, or no directory. Returns 0, ERR_IO, or ERR_CORRUPT_DATA if there are several. */
int history_file_read(const struct wal_fs *fs, const char *wal_dir, uint64_t *id);

/* Durably replaces any other history file; an ID of 0 removes it. A crash leaves the old ID or the new one. Returns 0,
 * ERR_DISK_FULL or ERR_IO. */
int history_file_write(const struct wal_fs *fs, const char *wal_dir, uint64_t id);

#endif

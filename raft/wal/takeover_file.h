/* The record that a member's cluster began with `kedgeutl restore` or `recover` (core/takeover.h). The command writes
 * it, and so does each member that joins. It is an empty file next to the .snap files. Its name holds the values, so
 * there is no content that could be torn or corrupted. etcd and older releases ignore it.
 *
 * Any thread. Calls block on the disk, and return 0, ERR_DISK_FULL or ERR_IO. */
#ifndef RAFT_WAL_TAKEOVER_FILE_H
#define RAFT_WAL_TAKEOVER_FILE_H

#include "base/os/boot.h"
#include "raft/wal/wal_fs.h"

struct takeover_file {
    uint64_t member_id; /* the record is void for any other */
    int64_t command_ms; /* when the command ran, by this host's clock; 0 = there is no record */
    uint64_t source;    /* identifies the restored data */
    uint64_t members;   /* how many the command has restored or expects */
    uint64_t replaced;  /* the history of the data that this host has set aside for the restore; 0 = unknown */
    struct boot boot;   /* when command_ms was taken */
};

bool takeover_file_parse(const char *name, struct takeover_file *out);
int takeover_file_read(const struct wal_fs *fs, const char *snap_dir, uint64_t member_id, struct takeover_file *out);
/* Durably replaces any record. A zeroed one only removes them. */
int takeover_file_write(const struct wal_fs *fs, const char *snap_dir, const struct takeover_file *record);

#endif

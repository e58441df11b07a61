/* Makes a restored data directory readable by etcd before the member's first start (server/migrate/etcd_readable.h). */
#ifndef CMD_SNAPSHOT_RESTORE_READABLE_H
#define CMD_SNAPSHOT_RESTORE_READABLE_H

/* For snapshot_restore_config.finish_files. Returns NULL, or a heap-allocated error. */
char *restore_readable_finish(const char *snap_dir, const char *wal_dir);

#endif

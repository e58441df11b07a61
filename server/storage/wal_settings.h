/* The server's settings for the size and the retention of WAL segments. */
#ifndef SERVER_STORAGE_WAL_SETTINGS_H
#define SERVER_STORAGE_WAL_SETTINGS_H

#include "core/member/log_jobs.h"
#include "server/config/config.h"

/* Retention is off if an etcd flag sets how much of the Raft log is kept. wal_dir must outlive the result. */
struct log_retention wal_settings_retention(const struct config *config, const char *wal_dir,
                                            uint64_t checkpoint_index);

/* 0 for the default. Tests set KEDGE_TEST_WAL_SEGMENT_BYTES to fill many segments with little data. */
uint64_t wal_settings_segment_bytes(void);

#endif

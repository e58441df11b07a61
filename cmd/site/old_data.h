/* What the files of a stopped member say about it and its cluster. Whatever is missing or unreadable stays zero, since
 * a restore must work without them. */
#ifndef CMD_SITE_OLD_DATA_H
#define CMD_SITE_OLD_DATA_H

#include "cmd/files/member_files.h"
#include "kv/kv.h"
#include "raft/raft.h"

struct old_data {
    struct member_files files;
    const char *problem; /* why the database cannot be read; NULL if it can */
    uint64_t cluster_id, lineage, history;
    uint64_t parent_lineage; /* these two are the lineage's origin; a restore sets them before its lineage has an ID */
    int64_t fork_revision;
    int64_t revision; /* of the database, which may lack the last writes */
    struct kv_member *members;
    size_t member_count;
    uint64_t term;
    int64_t write_ms;          /* as wal_write_time */
    struct raft_position last; /* the last entry that the database and the WAL reach together */
};

/* wal_dir: "" = the usual one. Strings are in the arena. */
void old_data_read(struct arena *arena, const char *data_dir, const char *wal_dir, struct old_data *out);
/* Whether the data is from a restore whose cluster has never elected a leader. */
bool old_data_is_unused_restore(const struct old_data *old);
void old_data_free(struct old_data *old);

#endif

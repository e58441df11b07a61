/* The database and the WAL of a stopped kedge member, read together. The database of a crashed member lacks the last
 * writes, which are only in its WAL. Nothing here changes the member's files. Paths and errors are in the arena. */
#ifndef CMD_FILES_MEMBER_FILES_H
#define CMD_FILES_MEMBER_FILES_H

#include "base/arena.h"
#include <stdbool.h>

struct member_files {
    const char *db, *wal_dir; /* wal_dir: "" if a repair set only the database aside */
    bool is_set_aside;        /* by a repair or a join; the database may be missing or corrupt */
};

/* Finds the files in a data directory, in its directory `member`, or in one of its directories damaged/TIME. Returns
 * whether there is a database. wal_dir: the member's --wal-dir, or the directory with the segments; "" = the usual one. */
bool member_files_find(struct arena *arena, const char *where, const char *wal_dir, struct member_files *out);

/* Creates the database `path` from the member's database and the WAL entries that follow it without a gap, committed or
 * not. A snapshot that the member was installing replaces the database, as at a start.
 * Reports on standard error what it applied and what it could not read. Returns NULL or an error. */
const char *member_files_combine(struct arena *arena, const struct member_files *files, const char *path);

/* Warns on standard error, and returns true, if `path` is the database in a kedge data directory whose WAL has later
 * entries. */
bool member_files_warn_if_lagging(struct arena *arena, const char *path);

#endif

/* The index on its way from one life of a member to the next start, in a file beside the store: made while it runs
 * (core/index_cache.c), and when it stops. Building it from the rows is most of a start's work; reading it in another thread,
 * while the rows are checked as ever, is a third of that.
 *
 * The file only saves time. It is used if, brought up to what the store has, it is what the rows make (kv/recovery/index_cache_load.h),
 * whatever happened to either meanwhile; so nobody has to keep the two together, and it is never synced. An older kedge
 * removes it, for its name begins like those of leftovers; an etcd removes it or passes over it. */
#ifndef SERVER_STORAGE_INDEX_CACHE_FILE_H
#define SERVER_STORAGE_INDEX_CACHE_FILE_H

#include "kv/kv.h"

#define INDEX_CACHE_FILE_NAME "db.tmp.index"

/* --- reading ------------------------------------------------------------------------------------------------------ */

struct index_cache_reading;

/* Begins to read the one in this folder. NULL: there is none. */
struct index_cache_reading *index_cache_file_begin(const char *snap_dir);
/* For the opening of the store meanwhile. saved: may be NULL. */
struct kv_rows *index_cache_file_rows(const struct index_cache_reading *saved);
/* Waits for the end of it and gives these rows what was read. NULL: does nothing. */
void index_cache_file_end(struct index_cache_reading *saved, struct kv_rows *rows);
/* After kv_open: one that was of no use goes. */
void index_cache_file_trim(const char *snap_dir, const struct kv *kv);

/* --- writing ------------------------------------------------------------------------------------------------------ */

/* Zeroed at first, but for the folder. One thread at a time. */
struct index_cache_file {
    const char *snap_dir;
    int fd; /* of the one that is being written, if `open` */
    bool open;
    bool ending; /* no log waits for the disk any more */
    int64_t written, settled;
};

/* Keeps a piece. An error (said in the log) leaves what there was before, or none if the piece belonged to that. */
int index_cache_file_append(struct index_cache_file *file, const struct kv_cache_chunk *piece);
void index_cache_file_close(struct index_cache_file *file); /* half an image goes; harmless if there is none */

/* Of a member that stops. Leaves none where the store lacks something that was applied. */
void index_cache_file_write(const char *snap_dir, struct kv *kv);
void index_cache_file_remove(const char *snap_dir);

#endif

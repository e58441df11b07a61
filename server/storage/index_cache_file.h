/* The index cache file, which is stored next to the database and speeds up the next start. It is written while the
 * member runs (core/index_cache.c) and at shutdown. Rebuilding the index from the records takes most of the startup
 * time. Loading the cache in another thread, while the records are verified as usual, takes a third of that.
 *
 * The file is only an optimization. It is used only if, after catching up with the database, it matches the records
 * (kv/recovery/index_cache_load.h). It therefore never has to be kept consistent with the database, and it is never
 * synced. Its name has the prefix of temporary files: an older kedge removes it, and etcd removes or ignores it. */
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

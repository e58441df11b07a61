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

/* Starts to read the index cache in this directory. Returns NULL if there is none. */
struct index_cache_reading *index_cache_file_begin(const char *snap_dir);
/* The kv_rows to use for opening the database while the cache is read. saved may be NULL. */
struct kv_rows *index_cache_file_rows(const struct index_cache_reading *saved);
/* Waits for the read to finish and passes the result to `rows`. Does nothing if saved is NULL. */
void index_cache_file_end(struct index_cache_reading *saved, struct kv_rows *rows);
/* Call after kv_open. Removes the cache if it could not be used. */
void index_cache_file_trim(const char *snap_dir, const struct kv *kv);

/* --- writing ------------------------------------------------------------------------------------------------------ */

/* Zero it and set the directory. One thread at a time. */
struct index_cache_file {
    const char *snap_dir;
    int fd; /* the cache being written; valid if `open` */
    bool open;
    bool ending; /* no WAL write is waiting for the disk any more */
    int64_t written, settled;
};

/* Writes a chunk. An error is logged. The previous cache then remains, unless the chunk was being appended to it. */
int index_cache_file_append(struct index_cache_file *file, const struct kv_cache_chunk *chunk);
void index_cache_file_close(struct index_cache_file *file); /* removes an incomplete cache, if any */

/* Writes the cache at shutdown. Leaves no cache if the database lacks applied changes. */
void index_cache_file_write(const char *snap_dir, struct kv *kv);
void index_cache_file_remove(const char *snap_dir);

#endif

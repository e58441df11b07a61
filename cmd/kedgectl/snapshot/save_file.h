/* Writes a file atomically: it gets its final name only when it is complete.
 *
 * The data goes to FILE.part in the same directory, with mode 0600. An flock on it makes a second, concurrent save
 * to the same name fail. save_file_commit syncs the file, renames it over any existing FILE, and syncs the
 * directory. An error, SIGINT, SIGTERM or SIGHUP before the commit removes FILE.part. After SIGKILL or a crash it
 * remains, and the next save to that name overwrites it.
 *
 * A symbolic link is kept, and its target is used as FILE. Standard output, named pipes and devices (save_target.h)
 * receive the data as a stream, which cannot be rolled back.
 *
 * A process can run only one save at a time, because the signal handler tracks only one. */
#ifndef CMD_KEDGECTL_SNAPSHOT_SAVE_FILE_H
#define CMD_KEDGECTL_SNAPSHOT_SAVE_FILE_H

#include "base/arena.h"
#include "base/bytes.h"
#include "snapshot/stream/source.h"
#include <pthread.h>
#include <sys/types.h>

struct save_file {
    struct arena *arena;
    const char *path;        /* as it was given */
    const char *file, *part; /* the resolved paths; both NULL for a stream */
    bool is_stdout;          /* printed output would corrupt the snapshot */
    int fd;
    off_t written, settled;       /* settled: written back to disk */
    struct direct_writer *direct; /* NULL = writes go through the page cache */
    pthread_t syncer;
    bool syncing;
    int sync_error; /* an errno; read after the syncer has ended */
};

/* These functions return NULL, or an error message in the arena. */

/* path must outlive f. It must not name a directory or a terminal. */
const char *save_file_open(struct save_file *f, struct arena *arena, const char *path);
const char *save_file_write(struct save_file *f, struct bytes data);
/* Before the first write to FILE.part: bypasses the page cache, if the file system can (direct_writer.h). Writes are
 * then buffered until save_file_direct_end, which must precede syncing, reading and committing. */
void save_file_direct_begin(struct save_file *f);
/* Does nothing unless writes are direct. */
const char *save_file_direct_end(struct save_file *f);
/* Call after the last write. Starts syncing in the background, so that the file can be verified meanwhile. */
void save_file_sync_begin(struct save_file *f);
/* Opens FILE.part for reading. The caller closes *out. */
const char *save_file_read(struct save_file *f, struct snapshot_file *out);
/* Syncs, renames and closes the file. On error, it cleans up like save_file_discard. */
const char *save_file_commit(struct save_file *f);
/* Removes what was written, and closes. */
void save_file_discard(struct save_file *f);

/* Sets a function to call, in the signal handler, before a signal kills the program. May be NULL. */
void save_file_on_signal(void (*last_words)(void));

#endif

/* A file that gets its name only when it is whole.
 *
 * It is written as FILE.part in the same folder, mode 0600, and locked (flock) for as long as it is, so that two saves
 * to one name never write one file: the second is refused. save_file_commit syncs it, gives it its name in place of
 * what had that name, and syncs the folder. Whatever ends a save before that removes FILE.part: an error, SIGINT,
 * SIGTERM, SIGHUP. After SIGKILL or a crash it stays, and the next save to that name writes over it.
 *
 * A link stays: what it leads to is the FILE. What is no file ("-" and the other names of standard output, named pipes,
 * devices: save_target.h) gets the bytes as they come, and there is nothing to take back.
 *
 * One at a time in a process, since signals know only one. */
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
    const char *file, *part; /* where that leads; both NULL: written to straight */
    bool is_stdout;          /* what is printed would get into it */
    int fd;
    off_t written, settled; /* settled: the disk has it */
    pthread_t syncer;
    bool syncing;
    int sync_error; /* an errno; read after the syncer has ended */
};

/* All of them: NULL, or the error's text in the arena. */

/* path lives as long as the file. It must not be a directory or a terminal. */
const char *save_file_open(struct save_file *f, struct arena *arena, const char *path);
const char *save_file_write(struct save_file *f, struct bytes data);
/* Nothing more is written: the disk may take its time while the file is looked at. */
void save_file_sync_begin(struct save_file *f);
/* Opens FILE.part for reading. The caller closes *out. */
const char *save_file_read(struct save_file *f, struct snapshot_file *out);
/* The disk has it and it has its name. Closes. After an error as save_file_discard. */
const char *save_file_commit(struct save_file *f);
/* Removes what was written, and closes. */
void save_file_discard(struct save_file *f);

/* Called (in a signal handler) before a signal ends the program; NULL = nothing. */
void save_file_on_signal(void (*last_words)(void));

#endif

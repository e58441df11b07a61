/* Which moment a command is about, and the file that has it: --revision and --at, of a backup's file or of the folder that a
 * server writes its backups and its log to (--backup-dir, --backup-log). */
#ifndef CMD_KEDGEUTL_PAST_H
#define CMD_KEDGEUTL_PAST_H

#include "cmd/cli.h"
#include "cmd/kedgeutl/scratch.h"
#include "snapshot/backup/backup_plan.h"
#include <signal.h>

#define PAST_FLAGS                                                                                                     \
    {"revision", 0, CLI_INT64, "0", NULL, false, "the store as it was at this revision; 0: as late as possible"},      \
    {                                                                                                                  \
        "at", 0, CLI_STRING, "", NULL, false, "the store as it was then: 2026-11-23T03:14:05Z"                         \
    }

struct past {
    struct backup_aim aim;
    const char *file;    /* a backup, or a store that was made of one and the log behind it */
    int64_t at_revision; /* it is to be cut there; 0 = it is as it ends */
    const struct age_keys *keys;
    struct scratch scratch; /* the store's */
    const volatile sig_atomic_t *stop;
};

/* Of the first argument. store: a folder below which a store may be made; NULL = the one for temporary files. stop (may be
 * NULL): ends it when it is not 0 any more. CLI_OK, or the exit status after a message. past_end in any case. */
int past_find(struct cli_call *call, const char *store, const volatile sig_atomic_t *stop, struct past *out);
/* The same of any place, for a past that has its aim and is zeroed otherwise. */
int past_reach(struct cli_call *call, const char *where, const char *store, struct past *past);
/* Is it a time with its zone? Parts of a second are cut off. */
bool past_time(const char *text, int64_t *time_s);
/* After a restore of the file was refused: who has the moment, if another backup beside it does; or "". */
const char *past_hint(struct cli_call *call, const struct past *past);
void past_end(struct past *past);

/* The note beside a backup's file, which says when was what. NULL, or why there is none. */
const char *past_note(struct arena *arena, const char *path, struct backup_note *out);

/* past_build.c: the full backup with the log behind it, as a store. NULL, or what is wrong. */
const char *past_build(struct arena *arena, struct backup_store *store, const struct backup_plan *plan,
                       struct backup_aim aim, const struct past *past);

#endif

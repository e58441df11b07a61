/* Closes a starting member's files, and sets aside those that an action replaces. */
#include "base/error.h"
#include "base/law.h"
#include "core/member/history_file.h"
#include "core/start/start_impl.h"

#include <errno.h>

void start_close_wal(struct start *start)
{
    if (start->wal != NULL) {
        wal_abandon(start->wal);
        start->wal = NULL;
    }
    wal_contents_free(&start->contents);
    start->contents = (struct wal_contents){0};
    if (start->salvaged) {
        wal_salvage_free(&start->salvage);
        start->salvaged = false;
    }
}

void start_close_backend(struct start *start)
{
    if (start->kv != NULL) {
        start->host->close_backend(start);
        start->kv = NULL;
    }
}

/* --- setting files aside ------------------------------------------------------------------------------------------ */

struct listing {
    const char *part; /* a substring of the names to collect */
    struct buffer names;
};

static void collect(void *arg, const char *name)
{
    struct listing *listing = arg;
    if (strstr(name, listing->part) != NULL) {
        buffer_append(&listing->names, name, strlen(name) + 1);
    }
}

static int set_files_aside(struct start *start, const struct repair_record *record, bool of_wal, const char *part)
{
    const struct repair_log *log = &start->settings.log;
    const char *from = of_wal ? start->settings.wal.dir : start->settings.snap_dir;
    struct listing listing = {.part = part};
    char *dir = NULL;
    const int listed = log->fs->list(log->fs, from, collect, &listing);
    int error = listed == 0 || listed == -ENOENT ? 0 : ERR_IO;
    if (error == 0 && listing.names.len > 0) {
        error = repair_log_make_dir(log, record, of_wal, &dir);
    }
    for (size_t at = 0; error == 0 && at < listing.names.len;) {
        const char *name = (const char *)listing.names.data + at;
        error = repair_log_set_aside(log, from, name, dir);
        at += strlen(name) + 1;
    }
    free(dir);
    buffer_free(&listing.names);
    return error;
}

int start_set_wal_aside(struct start *start, const struct repair_record *record)
{
    CHECK_LAW(8, start->facts.files.backend_set_aside, "the database is set aside before its WAL");
    start_close_wal(start);
    int error = set_files_aside(start, record, false, ".snap");
    error = error != 0 ? error : set_files_aside(start, record, true, ".wal");
    error = error != 0 ? error : set_files_aside(start, record, true, HISTORY_FILE_PREFIX);
    start->facts.files.wal_set_aside = error == 0;
    return error;
}

/* Also clears the marks that declare this database corrupt or wrong. */
int start_set_backend_aside(struct start *start, const struct repair_record *record, bool keep_spare)
{
    char *dir;
    start_close_backend(start);
    int error = repair_log_make_dir(&start->settings.log, record, false, &dir);
    error = error != 0 ? error : start->host->set_backend_aside(start, dir, keep_spare, &start->why);
    free(dir);
    start->facts.files.backend_set_aside = error == 0;
    return error != 0 ? error : start_note(start, ON_DATABASE_SET_ASIDE);
}

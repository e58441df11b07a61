/* What the files of the start procedure share. Functions that return an error may describe it in start->why. */
#ifndef CORE_START_START_IMPL_H
#define CORE_START_START_IMPL_H

#include "core/start/start.h"

#include <stdlib.h>

/* inspect.c */
int start_inspect(struct start *start); /* sets facts.files; a database that is open stays open */
int start_salvage(struct start *start); /* closes an intact WAL, and opens it as start->salvage */
struct raft_position start_applied(const struct start *start); /* the database's position; needs a salvaged WAL */

/* identity.c */
struct wal_metadata start_stored_ids(const struct kv *kv);
void start_find_mixup(const struct start_settings *settings, const struct kv *kv, struct start_files *files);
int start_claim_backend(struct kv *kv, struct wal_metadata self); /* records that the database belongs to this WAL */
bool start_is_unused(struct wal *wal, const struct wal_contents *contents);

/* record.c */
enum repair_kind start_repair_kind(const struct start *start);
int start_begin_repair(struct start *start, const struct repair_record **out); /* records its start, only once */
void start_finish_repairs(struct start *start);
void start_record_declined(struct start *start, enum repair_kind kind, const char *why);
char *start_recorded_cause(const struct start *start, enum repair_kind kind, const char *otherwise);
bool start_is_unfinished(const struct start *start, enum repair_kind kind, uint64_t *member_id);
int start_note(struct start *start, unsigned events); /* marks_note, for the marks in the facts */

/* files.c */
void start_close_wal(struct start *start);
void start_close_backend(struct start *start);
int start_set_backend_aside(struct start *start, const struct repair_record *record, bool keep_spare);
int start_set_wal_aside(struct start *start, const struct repair_record *record); /* with its checkpoint files */

/* enter.c */
uint64_t start_founder_id(const struct start_settings *settings); /* 0 if --initial-cluster does not list the member */
int start_found(struct start *start);
int start_join(struct start *start);
int start_discard_bootstrap(struct start *start);

/* repair.c */
int start_rebase(struct start *start);
int start_replay(struct start *start, bool from_spare);
int start_install(struct start *start, struct kv *downloaded, struct raft_position at);

/* collect_urls.c */
void start_collect_urls(struct start *start);

/* help.c */
void start_survey(struct start *start);
int start_download(struct start *start);
int start_ask_replacement(struct start *start);

/* takeover.c */
int start_inspect_takeover(struct start *start);
struct takeover_party start_describe_self(struct start *start);
/* Sets facts.takeover. Returns the reply of a restored member that this one is to join, or NULL. */
const struct survey_reply *start_evaluate_takeover(struct start *start, const struct survey_reply *replies,
                                                   size_t count);
int start_note_takeover(struct start *start); /* sets the marks that the last survey calls for */
/* Whether this member has no entries yet, and joined the same restore before that took a new history ID. */
bool start_has_joined_restore(const struct start_facts *facts);
int start_record_takeover(
    struct start *start); /* stores what the inspection could only estimate; needs a writable WAL */
int start_enter_takeover(
    struct start *start); /* before a new WAL: records the restore that the member joins, or none */

/* force_new.c. If the member was removed, it changes start->decision to a refusal. */
int start_force(struct start *start);

static inline void start_because(struct start *start, const char *why)
{
    char *copy = mem_strdup(why);
    free(start->why);
    start->why = copy;
}

#endif

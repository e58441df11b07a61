/* The start procedure: everything that happens to a member's files before its core exists. The server in every mode,
 * --check-config and the simulators all run it. It is a loop of three steps:
 *
 *     inspect   files and the peers' replies become facts       inspect.c, survey.c
 *     decide    a pure function chooses one action              decide.c
 *     act       one step that is safe against a crash           enter.c, repair.c, force_new.c, help.c
 *
 * After a crash at any point, the next start finishes the work. No action deletes data: what is replaced moves to
 * DATA_DIR/damaged. Calls block, but never sleep. */
#ifndef CORE_START_START_H
#define CORE_START_START_H

#include "core/start/decide.h"
#include "core/start/peer_urls.h"
#include "raft/wal/takeover_file.h"
#include "raft/wal/wal_salvage.h"

struct start;

enum start_entry { START_AS_FOUNDER, START_BY_FLAGS, START_AS_LEARNER };

/* The host's part: the database, the network and the clock. Functions return 0 or an error, and may set *reason to a
 * heap-allocated text. start->facts.files.self has the member's IDs, as far as they are known. */
struct start_host {
    /* Opens and verifies the database, and keeps it open. ERR_ABSENT: there is none. ERR_CORRUPT_DATA: it is corrupt.
     * ERR_NOT_CAPABLE: it is still etcd's. Any other error ends the procedure. With `create`, an empty one is made. */
    int (*open_backend)(struct start *start, bool create, struct kv **kv, char **reason);
    void (*close_backend)(struct start *start);
    /* Converts etcd's database; needed only if open_backend can find one. start->contents describes the WAL. */
    int (*convert)(struct start *start, char **reason);
    /* Calls wal_match_take_snapshot with start->contents. *kv is the open database, before and after. */
    int (*take_snapshot)(struct start *start, struct kv **kv, char **reason);
    /* Optional. Whether there is an older copy of the database for etcd, from which the WAL continues. */
    bool (*has_spare)(struct start *start);
    /* Durably moves the closed database, if there is one, into dir. */
    int (*set_backend_aside)(struct start *start, const char *dir, bool keep_spare, char **reason);
    /* Durably renames the downloaded database into place. From then on it is the open database. */
    int (*place)(struct start *start, struct raft_position at, char **reason);

    /* Asks the peers, and fills in each reply in start->arena. `patient` selects a longer timeout. */
    void (*ask)(struct start *start, const struct survey_asker *asker, struct survey_reply *replies, size_t count,
                bool patient);
    /* Optional. Adds the URLs of DNS discovery to start->urls. */
    void (*find_peers)(struct start *start);
    /* Asks a peer to replace this member. Here and in `download`, ERR_AGAIN means that the peer may help later, and
     * ERR_NOT_CAPABLE that it will not until an operator acts. */
    int (*replace)(struct start *start, const struct survey_peer *peer, uint64_t old_id, char **reason);
    /* Fetches a snapshot at or above min_index, and builds a database from it under a temporary name. *kv is that
     * database, which the host keeps open. ERR_NO_SPACE: this member's disk is too full for now. */
    int (*download)(struct start *start, const struct survey_peer *peer, uint64_t min_index, struct raft_position *at,
                    struct kv **kv, char **reason);

    /* Optional. These return NULL, or why the flags are wrong, in a text that outlives the procedure. `prepare` checks
     * the flags of a first start and runs discovery, which may change start->settings.initial and .token.
     * `check_cluster` compares versions and flags with start->facts.survey. *id is that of survey.self, or 0; for
     * START_BY_FLAGS the host may replace it with that of another member of the list. */
    const char *(*prepare)(struct start *start);
    const char *(*check_cluster)(struct start *start, enum start_entry entry, uint64_t *id);

    int64_t (*wall_ms)(struct start *start);
    struct boot (*boot)(void); /* optional */
    /* Optional. A repair has begun or finished. */
    void (*report)(struct start *start, const struct repair_record *record);
    /* Optional. An action that changes files is done. */
    void (*acted)(struct start *start, enum start_action action);
};

enum start_result {
    START_READY,   /* wal, contents and kv are open and belong together, ready for core/member/assemble.h */
    START_WAITING, /* call start_run again later */
    START_REFUSED, /* the member must not start until an operator acts */
    START_FAILED,  /* a file cannot be read or written, or is in use */
};

/* What failed, with START_FAILED. */
enum start_subject { START_OF_DIRECTORY, START_OF_WAL, START_OF_BACKEND, START_OF_ACTION };

struct start {
    /* Set by the host, which zeroes the rest. */
    const struct start_host *host;
    struct start_settings settings;

    /* Results. */
    struct start_facts facts;
    struct start_decision decision; /* the last one */
    char *cause;                    /* a description of facts.files.damage */
    char *why;                      /* why the member is not ready */
    int error;                      /* with START_FAILED */
    enum start_subject subject;

    /* With START_READY, the host takes wal and contents, and zeroes both here. kv is always the host's. */
    struct wal *wal;
    struct wal_contents contents;
    struct kv *kv;
    bool is_new;       /* this start created the WAL */
    bool joined;       /* it joined a cluster; facts.survey has the members, which its log lacks so far */
    bool kept_backend; /* the database was marked as corrupt, but no peer could replace it, and it was found intact */
    struct force_new_report {
        uint64_t commit_index, last_index, dropped_entries, member_changes;
    } forced; /* after START_FORCE */

    /* Valid while `salvaged` is set. */
    struct wal_salvage salvage;
    bool salvaged;

    struct peer_urls urls;
    struct arena arena;                 /* of the surveys since the last wait */
    const struct survey_reply *replies; /* of the last survey, if facts.surveys is not 0 */
    size_t reply_count;

    /* private */
    bool inspected, snapshot_tried, urls_read;
    int64_t found_ms;
    unsigned survey_events;       /* enum mark_event */
    struct takeover_file undated; /* the record that a restore of 0.2.0 lacks */
    struct repair_record begun[REPAIR_KINDS];
};

enum start_result start_run(struct start *start);

/* Inspects and decides, but stops before the first action that writes or needs a response from a peer. That action is
 * in start->decision, and START_READY means that the member would take it. host->ask may be NULL. */
enum start_result start_preview(struct start *start);

/* Whether --force-new-cluster is set, but counts as having taken effect, because the member belongs to a
 * `kedgeutl restore` or `recover` that has not served yet. Call it after the procedure has inspected the files. */
bool start_force_is_waived(struct start *start);

/* For an action of a member that is, or becomes, the only voter. Durably appends committed entries to the WAL, in place
 * of everything after `last`, and sets their index and term. Returns 0, or an error with a heap-allocated *reason. */
int start_append(struct start *start, uint64_t last, struct raft_entry *entries, size_t count, char **reason);

/* After START_WAITING or START_REFUSED: describes the data that stays out of the surveyed clusters, in start->arena.
 * NULL if there is none, or if the member is likely to join unaided. */
Kedgepb__History *start_describe_held_data(struct start *start);

/* For a member that was removed while it ran: whether a restart would bring it back under a new ID. Of the host, only
 * `ask` and `find_peers` are used. */
bool start_would_rejoin(struct start *start, struct wal_metadata self, uint64_t history, const struct kv *kv);

/* Call after any result, also to abandon a wait. Writes nothing. Databases stay open: they are the host's. */
void start_free(struct start *start);

#endif

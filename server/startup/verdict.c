/* Builds the messages of a member that waits or refuses to start. tests/e2e/repair/advice_test.py runs their commands. */
#include "server/startup/verdict.h"

#include "base/error.h"
#include "base/text/shell.h"
#include "server/cluster/advice.h"
#include "server/process/refuse.h"
#include "server/startup/data_dir.h"
#include "server/startup/join.h"

#include <inttypes.h>

static const struct {
    const char *problem, *fix;
} disagreements[] = {
    [WAL_MATCH_OTHER_RESTORE] =
        {"the database was restored from a backup, but the write-ahead log is not from the same restore",
         "use the whole directory that the restore created, including its WAL"},
    [WAL_MATCH_OTHER_TERM] = {"the write-ahead log and the database disagree about the term of the last applied entry",
                              "use a database and a WAL from the same point in time"},
    [WAL_MATCH_OTHER_ENTRY] = {"the write-ahead log and the database disagree about an entry: they come from "
                               "different Raft logs of this member",
                               "use a database and a WAL from the same point in time"},
};

/* --- what is wrong ------------------------------------------------------------------------------------------------ */

static const char *problem_of_damage(enum start_damage damage)
{
    switch (damage) {
    case START_BACKEND_CORRUPT:
        return "failed to open the database";
    case START_BACKEND_MISSING:
        return "there is a write-ahead log but no database";
    case START_BACKEND_OLD:
        return "the write-ahead log starts after the database's last applied entry";
    case START_BACKEND_DIFFERS:
        return "the database differs from those of the other members";
    case START_WAL_OLD:
        return "the write-ahead log ends before the database's last applied entry";
    case START_WAL_MISSING:
        return "there is a database but no write-ahead log";
    case START_ENTRIES_LOST:
        return "this member has lost entries that it had acknowledged";
    case START_EMPTY:
        return "discovery failed"; /* as in etcd */
    case START_OUTCAST:
        return "the cluster has replaced this member";
    default:
        return "failed to read the write-ahead log";
    }
}

static const char *problem_of_restore(const struct start *start)
{
    if (start->decision.reason == START_OVERTAKEN) {
        return "the restore will not take effect";
    }
    if (start->decision.reason == START_DISMISSED) {
        return "another member was restored, and its cluster has dismissed this member";
    }
    return start->facts.takeover.objection == OBJECTION_LATER_WRITES && start->facts.takeover.outcome == TAKEOVER_HELD
               ? "the restore will not take effect while another member has later writes"
               : "another member was restored";
}

const char *verdict_problem(const struct start *start)
{
    const struct start_files *files = &start->facts.files;
    switch (files->mixup) {
    case START_OTHER_DATABASE:
        return "the database belongs to another member";
    case START_OTHER_DIRECTORY:
        return "the data directory belongs to another member";
    case START_OTHER_CLUSTER:
        return "the data directory belongs to another cluster";
    case START_OTHER_HISTORY:
        return disagreements[files->agreement].problem;
    default:
        if (start_is_about_restore(start->decision.reason)) {
            return problem_of_restore(start);
        }
        if (marks_say(files->marks, MEMBER_HAS_DIVERGED)) {
            return "this member has another cluster history than the other members";
        }
        return files->etcd_backend && !files->has_wal ? "cannot convert the etcd database"
                                                      : problem_of_damage(files->damage);
    }
}

const char *verdict_path(const struct member *member, const struct start *start)
{
    const struct start_files *files = &start->facts.files;
    if (files->mixup == START_OTHER_DIRECTORY || files->mixup == START_OTHER_CLUSTER) {
        return member->config->data_dir;
    }
    if (files->mixup != START_NO_MIXUP ||
        (files->damage >= START_BACKEND_CORRUPT && files->damage <= START_BACKEND_DIFFERS)) {
        return member->backend_path;
    }
    if (files->etcd_backend && !files->has_wal) {
        return member->db_path;
    }
    return files->damage >= START_ENTRIES_LOST ? member->config->data_dir : member->wal_dir;
}

static const char *cause_of(struct member *member, const struct start *start)
{
    const struct start_files *files = &start->facts.files;
    struct arena *arena = &member->arena;
    size_t count;
    switch (files->mixup) {
    case START_OTHER_DATABASE:
        return arena_printf(arena,
                            "database: member %" PRIx64 " of cluster %" PRIx64 ", write-ahead log: member %" PRIx64
                            " of cluster %" PRIx64 "; were directories swapped?",
                            files->stored.node_id, files->stored.cluster_id, files->self.node_id,
                            files->self.cluster_id);
    case START_OTHER_DIRECTORY:
        return arena_printf(arena,
                            "it holds the data of member %" PRIx64
                            ", but the configured name and peer URLs are those of member %" PRIx64
                            "; were directories swapped or copied?",
                            files->self.node_id, files->configured_id);
    case START_OTHER_CLUSTER:
        return arena_printf(arena,
                            "it holds a cluster of one member named %s, at revision %" PRId64
                            ", which has neither the configured name nor the configured peer URLs; was kedge started "
                            "here before it was configured?",
                            kv_members(start->kv, &count)->name, kv_revision(start->kv));
    case START_OTHER_HISTORY:
        return arena_printf(arena,
                            "the WAL in %s has entries %" PRIu64 " to %" PRIu64
                            ", and the database has applied index %" PRIu64 " of term %" PRIu64,
                            member->wal_dir, start->contents.first_index, start->contents.last_index,
                            kv_applied_index(start->kv), kv_stats(start->kv).applied_term);
    default:
        return files->etcd_backend && !files->has_wal
                   ? arena_printf(arena, "it has no write-ahead log: %s", start->cause)
                   : start->cause;
    }
}

/* --- what to do --------------------------------------------------------------------------------------------------- */

static const char *where_wal_may_be(struct member *member)
{
    const char *usual = data_dir_unused_wal(member);
    if (usual != NULL) {
        return arena_printf(&member->arena, "there is a WAL in %s: to use it, omit --wal-dir", usual);
    }
    return *member->config->wal_dir != '\0' ? "if the WAL is elsewhere, set --wal-dir to its directory"
                                            : "if the WAL has a dedicated directory, set --wal-dir to it";
}

/* Advice to rule out a mistake first: a wrong flag, file or mount looks like data loss. NULL if none applies. */
static const char *first_check(struct member *member, const struct start_files *files)
{
    static const char *const by_mixup[] = {
        [START_OTHER_DATABASE] = "use the database and the WAL of the same member",
        [START_OTHER_DIRECTORY] =
            "give each member its own directory, and each host the configuration of its own member",
        [START_OTHER_CLUSTER] =
            "to take part in the configured cluster, move the directory `member` out of the data directory and start "
            "again; to go on with this data as a cluster of one, start once with `--force-new-cluster`"};
    if (files->mixup != START_NO_MIXUP) {
        return files->mixup == START_OTHER_HISTORY ? disagreements[files->agreement].fix : by_mixup[files->mixup];
    }
    switch (files->damage) {
    case START_WAL_MISSING:
        return where_wal_may_be(member);
    case START_BACKEND_MISSING:
    case START_EMPTY:
        return "if the data is elsewhere, set --data-dir to it or mount its volume";
    case START_WAL_GAP:
    case START_WAL_END:
        return "if you have an intact copy of this WAL that is just as recent, restore it";
    case START_BACKEND_OLD:
        return "if the database is an older copy, put the most recent one back";
    case START_WAL_OLD:
        return "if the WAL is an older copy, put the most recent one back";
    default:
        return NULL;
    }
}

static const char *first_check_of_restore(const struct start_facts *facts)
{
    if (facts->takeover.outcome == TAKEOVER_LEFT_OUT) {
        return "if this member was removed or replaced, stop and disable its service";
    }
    if (facts->takeover.objection == OBJECTION_UNKNOWN_AGE && facts->files.wal_intact) {
        return "if the clock of this host is wrong, correct it; if that of the restored host has changed, stop all "
               "members and repeat the restore";
    }
    if (facts->pending || facts->files.empty) {
        return NULL;
    }
    return "this member may have the only copy of some writes: run `kedgectl status`, which prints how to keep them";
}

static const char *remove_database(struct member *member, bool has_spare)
{
    struct arena *arena = &member->arena;
    return arena_printf(
        arena,
        "the WAL has every entry since %s: run `mv %s %s`, and the next start rebuilds the database from the WAL",
        has_spare ? "the etcd-readable database was written" : "the first", shell_quote(arena, member->backend_path),
        shell_quote(arena, arena_printf(arena, "%s.damaged", member->db_path)));
}

static bool has_other_history(const struct start *start)
{
    return start->facts.survey.foreign || marks_say(start->facts.files.marks, MEMBER_HAS_DIVERGED) ||
           start->decision.reason == START_UNPROVEN_CLUSTER || start_is_about_restore(start->decision.reason);
}

/* An empty member whose flags name no peer would bootstrap a cluster of its own. */
static const char *move_data(struct member *member, const struct start *start)
{
    struct config *config = member->config;
    struct arena *arena = &member->arena;
    const char *flags = config->initial_member_count > 1
                            ? ""
                            : arena_printf(arena, " with `--initial-cluster-state=existing --initial-cluster=%s`",
                                           shell_quote(arena, join_initial_cluster(config, &start->facts.survey)));
    return arena_printf(
        arena, "to give up this member's data and join the others, stop it, move %s%s elsewhere, and start it again%s",
        shell_quote(arena, member->member_dir), *config->wal_dir != '\0' ? " and the files in its wal-dir" : "", flags);
}

static const char *replace(struct member *member, const struct start *start)
{
    const struct config *config = member->config;
    const bool could_ask = start->decision.reason == START_NEEDS_NEW_ID;
    const bool is_other_history = has_other_history(start);
    return arena_printf(&member->arena,
                        "if the other members have a quorum%s, run `kedgectl member replace %s` against one of them "
                        "and start this member again with the same flags%s%s%s",
                        is_other_history ? " and theirs is the cluster history to keep" : "",
                        shell_quote(&member->arena, config->name),
                        config->initial_member_count < 2 ? " and the same data directory" : "",
                        could_ask ? ", or start it with `--self-heal=replace`" : "",
                        is_other_history ? ", which gives up this member's data and moves it to damaged/" : "");
}

/* A restore may expect this member at its old address. Adding it again would add a voter that cannot start. NULL if the
 * cluster has no such place. */
static const char *update_place(struct member *member, const struct start *start)
{
    const struct survey *survey = &start->facts.survey;
    for (size_t i = 0; survey->self == NULL && i < survey->member_count; i++) {
        const struct kv_member *place = &survey->members[i];
        if (place->client_url_count == 0 && strcmp(place->name, member->config->name) == 0) {
            const char *urls = url_list_text(&member->arena, &start->settings.self.peer_urls);
            return arena_printf(
                &member->arena,
                "the cluster expects this member at another address: run `kedgectl member update %" PRIx64
                " --peer-urls=%s`, and start this member again",
                place->id, shell_quote(&member->arena, urls));
        }
    }
    return NULL;
}

static const char *rejoin(struct member *member, const struct start *start)
{
    const struct start_facts *facts = &start->facts;
    const struct survey *survey = &facts->survey;
    const char *update = update_place(member, start);
    if (update != NULL) {
        return update;
    }
    uint64_t id = facts->files.configured_id != 0 ? facts->files.configured_id : facts->files.self.node_id;
    if (survey->members != NULL) {
        /* The ID in the files may be that of another member, whose database was copied here. */
        const struct kv_member *own =
            survey_find(survey->members, survey->member_count, 0, &start->settings.self.peer_urls);
        own = own != NULL ? own : survey->self;
        id = own != NULL ? own->id : facts->joiner_id;
    }
    return arena_printf(&member->arena, "if the other members are running%s: %s",
                        has_other_history(start) ? " and theirs is the cluster history to keep" : "",
                        advice_rejoin(&member->arena, member->config, id));
}

static const char *restore(struct member *member, const struct start *start, bool is_only_step)
{
    const struct start_files *files = &start->facts.files;
    const char *source = NULL;
    if ((start->decision.advice & ADVICE_RESTORE_FILES) != 0) {
        const bool with_wal = files->has_wal && files->mixup == START_NO_MIXUP && files->damage != START_WAL_OLD;
        source = files->etcd_backend ? member->db_path : with_wal ? member->config->data_dir : member->backend_path;
    }
    const char *condition = has_other_history(start) && advice_uses_config_file(member->config)
                                ? "to keep this member's cluster history instead, "
                            : has_other_history(start)
                                ? "to keep this member's cluster history instead, stop the others and "
                                : "if the others are lost too, ";
    return arena_printf(&member->arena, "%s%s", is_only_step ? "" : condition,
                        advice_restore(&member->arena, member->config, source));
}

static const char *step_text(struct member *member, const struct start *start, enum start_advice step)
{
    struct config *config = member->config;
    struct arena *arena = &member->arena;
    switch (step) {
    case ADVICE_CORRECT:
        if (start->decision.reason == START_NEEDS_NEW_ID || start->decision.reason == START_NO_QUORUM) {
            return "if the cluster runs on other hosts now, set --initial-cluster to the names and peer URLs in "
                   "`kedgectl member list`";
        }
        return NULL; /* first_check gives this advice */
    case ADVICE_LIFT_LIMIT:
        return arena_printf(arena,
                            "check the disk and replace it if necessary; to allow more repairs on this disk, move %s "
                            "elsewhere and start the member again",
                            shell_quote(arena, arena_printf(arena, "%s/damaged", config->data_dir)));
    case ADVICE_REMOVE_DATABASE:
        return remove_database(member, start->facts.files.has_spare);
    case ADVICE_START_OTHERS:
        return start->decision.reason == START_FOUNDED_BEFORE
                   ? "start the other members, or make them reachable; if the members have changed, list the current "
                     "ones in --initial-cluster and restart this member"
                   : "start the other members, or make them reachable";
    case ADVICE_JOIN_FLAGS:
        return arena_printf(arena, "start it with `--initial-cluster-state=existing --initial-cluster=%s`",
                            shell_quote(arena, join_initial_cluster(config, &start->facts.survey)));
    case ADVICE_MOVE_DATA:
        return move_data(member, start);
    case ADVICE_REPLACE:
        return replace(member, start);
    case ADVICE_REJOIN:
        return rejoin(member, start);
    case ADVICE_FORCE_SURVIVOR:
        if (advice_uses_config_file(config)) {
            return "if a majority is lost for good, stop a surviving member and run `kedgeutl recover` on its host, "
                   "which "
                   "loses the writes that it lacks";
        }
        return "if a majority is lost for good, start the surviving member that has the most data with "
               "`--force-new-cluster`, which loses the writes that it lacks, and add the others again";
    case ADVICE_FORCE_HERE:
        return "to keep this member's data instead, stop the others and start it once with `--force-new-cluster`";
    case ADVICE_ALLOW_FOUNDING:
        return arena_printf(
            arena,
            "to bootstrap a new, empty cluster instead, run `touch %s` on every member, in a directory that "
            "kedge can write to",
            shell_quote(arena, config->bootstrap_file));
    default:
        return restore(member, start, (start->decision.advice & (step - 1) & ~(unsigned)ADVICE_CORRECT) == 0);
    }
}

const char *verdict_advice(struct member *member, const struct start *start)
{
    const unsigned advice = start->decision.advice;
    if (advice == 0) {
        return "the member keeps trying; act only if this reason persists";
    }
    const bool is_loss = advice != ADVICE_LIFT_LIMIT && start->decision.reason != START_ADDED_NOT_FOUNDER;
    const char *text = is_loss ? first_check(member, &start->facts.files) : NULL, *separator = "; otherwise, ";
    if (start_is_about_restore(start->decision.reason)) {
        text = first_check_of_restore(&start->facts);
    }
    for (unsigned step = 1; step <= advice; step *= 2) {
        const char *next = (advice & step) != 0 ? step_text(member, start, step) : NULL;
        if (next != NULL) {
            text = text == NULL ? next : arena_printf(&member->arena, "%s%s%s", text, separator, next);
            separator = "; ";
        }
    }
    return text;
}

const char *verdict_for_corruption(struct member *member)
{
    struct start start = {.settings = {.self_heal = SELF_HEAL_OFF}};
    size_t members;
    kv_members(member->kv, &members);
    start.facts = (struct start_facts){.settings = &start.settings,
                                       .surveys = 1, /* a running member does not wait for a survey of its peers */
                                       .files = {.damage = START_BACKEND_CORRUPT,
                                                 .self = member->contents.metadata,
                                                 .has_wal = true,
                                                 .wal_intact = true,
                                                 .wal_complete = member->contents.first_index == 1,
                                                 .has_spare = data_dir_has_spare(member),
                                                 .has_peers = members > 1}};
    start.decision = start_decide(&start.facts);
    return verdict_advice(member, &start);
}

/* --- exiting ------------------------------------------------------------------------------------------------------ */

static __attribute__((noreturn)) void refuse_for_failure(struct member *member, const struct start *start)
{
    struct arena *arena = &member->arena;
    const enum start_action action = start->decision.action;
    const bool is_action = start->subject == START_OF_ACTION;
    if (start->subject == START_OF_DIRECTORY) {
        refuse_start("failed to read the data directory", member->config->data_dir, start->why, NULL);
    }
    if (!is_action) {
        const bool of_wal = start->subject == START_OF_WAL;
        const char *path = of_wal ? member->wal_dir : member->backend_path;
        const char *in_use = arena_printf(
            arena,
            "stop the process that uses it (`fuser -v %s` shows which), or give this member a --data-dir of its own",
            shell_quote(arena, path));
        refuse_start(of_wal ? "failed to read the write-ahead log" : "failed to open the database", path, start->why,
                     start->error == ERR_LOCKED ? in_use : NULL);
    }
    if (action == START_CONVERT) {
        refuse_start("cannot convert the etcd database", member->db_path, start->why, NULL);
    }
    if (action == START_FORCE || start->facts.files.damage == START_EMPTY) {
        refuse_start(action == START_FORCE ? "failed to write the write-ahead log"
                                           : "failed to create the write-ahead log",
                     member->wal_dir, start->why, NULL);
    }
    log_fatal("failed to repair the member", log_str("path", member->config->data_dir), log_str("cause", start->cause),
              log_str("error", start->why),
              log_str("advice", "check the disk and its free space; the next start continues the repair"));
}

/* The error of a failed first start, beginning with etcd's message. NULL if the member has lost data instead. */
static const char *discovery_error(struct member *member, const struct start *start)
{
    struct config *config = member->config;
    struct arena *arena = &member->arena;
    const struct survey *survey = &start->facts.survey;
    const char *twin = config_duplicate_name_advice(config);
    const char *update = start->facts.files.damage == START_EMPTY ? update_place(member, start) : NULL;
    if (update != NULL) {
        return arena_printf(arena, "%s; %s", start->why, update);
    }
    switch (start->decision.reason) {
    case START_BAD_FLAGS:
        return start->why;
    case START_NO_CLUSTER:
        return arena_printf(
            arena,
            "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs. %s",
            twin != NULL
                ? twin
                : "None of the other members in --initial-cluster responds (see the warnings above): start them first, "
                  "or set the flag to the names and peer URLs in `kedgectl member list`; if the whole cluster is lost "
                  "for good, restore a backup with `kedgeutl snapshot restore`; to bootstrap a new cluster, use "
                  "--initial-cluster-state=new");
    case START_ADDED_NOT_FOUNDER:
        return arena_printf(arena,
                            "this member was added to cluster %" PRIx64
                            ", which is already running, but --initial-cluster-state=new bootstraps a new cluster: %s",
                            survey->cluster_id, verdict_advice(member, start));
    case START_NOT_A_MEMBER:
        return start->facts.files.damage != START_EMPTY
                   ? NULL
                   : arena_printf(arena,
                                  "the other members of --initial-cluster are already running as cluster %" PRIx64
                                  ", and this member is not (or no longer) part of it. To join them: %s. To bootstrap "
                                  "a new cluster instead, stop the others and empty their data directories",
                                  survey->cluster_id, advice_rejoin(arena, config, 0));
    case START_ALREADY_STARTED: {
        const uint64_t id = survey->self != NULL ? survey->self->id : start->facts.joiner_id;
        return arena_printf(arena,
                            "member %" PRIx64 " has already been bootstrapped: it was part of cluster %" PRIx64
                            " before, but its data directory %s is now empty; %s",
                            id, survey->cluster_id, config->data_dir, verdict_advice(member, start));
    }
    default:
        return NULL;
    }
}

void verdict_refuse(struct member *member, const struct start *start, enum start_result result)
{
    if (result == START_FAILED) {
        refuse_for_failure(member, start);
    }
    const char *error = discovery_error(member, start);
    if (error != NULL) {
        log_fatal("discovery failed", log_str("error", error));
    }
    if (start->decision.reason == START_QUORUM_RUNS) {
        refuse_start("not forcing a new cluster", member->config->data_dir, start->why,
                     "remove --force-new-cluster to rejoin them; to give up their later writes, stop them first");
    }
    const char *path = verdict_path(member, start), *advice = verdict_advice(member, start);
    if (start->decision.reason == START_REMOVED_CANNOT_FORCE) {
        log_fatal(start->why, log_hex("local-member-id", start->facts.files.self.node_id), log_str("advice", advice));
    }
    if (start_is_about_restore(start->decision.reason)) {
        refuse_start(verdict_problem(start), path, start->why, advice);
    }
    if (start->decision.reason == START_MIXED_UP) {
        refuse_start(verdict_problem(start), path, cause_of(member, start), advice);
    }
    log_fatal(verdict_problem(start), log_str("path", path), log_str("error", cause_of(member, start)),
              log_str("not-repaired", start->why), log_str("advice", advice));
}

/* The kedgepb.Backup service, which `kedgectl backup` calls. Requests that read the destination are queued for the
 * agent's read thread. A request still runs if its client disconnects. */
#include "server/backup/backup.h"

#include "base/error.h"
#include "grpc/backup.pb-c.h"
#include "snapshot/backup/backup_plan.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define MAX_WAITING 16

static char *text_of(const char *text)
{
    return (char *)(uintptr_t)text;
}

static Kedgepb__BackupNote *message_of(struct arena *arena, const struct backup_manifest *manifest)
{
    Kedgepb__BackupNote *m = arena_alloc(arena, sizeof *m);
    kedgepb__backup_note__init(m);
    m->name = text_of(manifest->name);
    m->time = manifest->time_s;
    m->slot = manifest->slot_s;
    m->revision = manifest->revision;
    m->hash = manifest->hash;
    m->size = manifest->size;
    m->stored_size = manifest->stored_size;
    m->version = text_of(manifest->version);
    m->compress = text_of(manifest->zstd ? "zstd" : "none");
    m->member_id = manifest->member_id;
    m->member = text_of(manifest->member);
    m->cluster_id = manifest->cluster_id;
    m->duration_ms = manifest->duration_ms;
    m->recipients = text_of(manifest->recipients);
    m->damage = text_of(manifest->damage);
    m->lineage = arena_printf(arena, "%" PRIx64, manifest->lineage.id);
    return m;
}

static Etcdserverpb__ResponseHeader *header_of(const struct backup *backup, struct call *call)
{
    Etcdserverpb__ResponseHeader *header = arena_alloc(&call->arena, sizeof *header);
    etcdserverpb__response_header__init(header);
    core_header(backup->member->core, header, true);
    return header;
}

/* --- requests that read the destination --------------------------------------------------------------------------- */

struct reading {
    struct backup *backup;
    struct call *call; /* NULL if the client has disconnected */
    struct backup_verification verification;
    struct backup_job list;
    struct backup_catalog catalog;
};

static void reading_cancelled(struct call *call, int reason)
{
    (void)reason;
    ((struct reading *)call->state)->call = NULL;
}

static struct reading *start_reading(struct backup *backup, struct call *call)
{
    static const struct call_handler handler = {.on_cancel = reading_cancelled};
    if (*backup->settings.destination == '\0') {
        call_fail_text(call, GRPC_FAILED_PRECONDITION, "backups are not configured: this member has no --backup-dir");
        return NULL;
    }
    if (backup->threads[BACKUP_QUEUE_READ].waiting >= MAX_WAITING) {
        call_fail_text(call, GRPC_RESOURCE_EXHAUSTED, "too many requests are waiting for the backup destination");
        return NULL;
    }
    struct reading *reading = mem_zalloc(sizeof *reading);
    reading->backup = backup;
    reading->call = call;
    call->state = reading;
    call->handler = &handler;
    return reading;
}

static void end_reading(struct reading *reading, const struct backup_job *job, void (*reply)(struct reading *reading))
{
    if (reading->call != NULL && job->error == 0) {
        reply(reading);
    } else if (reading->call != NULL) {
        call_fail_text(reading->call,
                       job->error == ERR_ABSENT         ? GRPC_NOT_FOUND
                       : job->error == ERR_CORRUPT_DATA ? GRPC_DATA_LOSS
                                                        : GRPC_INTERNAL,
                       "%s", job->reason);
    }
    backup_catalog_free(&reading->catalog);
    free(reading);
}

static void add_backups(Kedgepb__BackupListResponse *response, struct arena *arena,
                        const struct backup_lineage *lineage)
{
    for (size_t i = 0; i < lineage->backup_count; i++) {
        Kedgepb__BackupNote *message = message_of(arena, &lineage->backups[i]);
        struct backup_reach reach = backup_reach(lineage, &lineage->backups[i]);
        message->log_time = reach.count > 0 ? reach.end.time_s : 0;
        message->log_revision = reach.count > 0 ? reach.end.revision : 0;
        response->backups[response->n_backups++] = message;
    }
}

static void add_spans(Kedgepb__BackupListResponse *response, struct arena *arena, const struct backup_lineage *lineage)
{
    struct backup_span *spans = arena_alloc(arena, (lineage->backup_count + 1) * sizeof *spans);
    response->n_spans = lineage->segment_count == 0 ? 0 : backup_spans(lineage, spans);
    response->spans = arena_alloc(arena, (response->n_spans + 1) * sizeof *response->spans);
    for (size_t i = 0; i < response->n_spans; i++) {
        response->spans[i] = arena_alloc(arena, sizeof **response->spans);
        kedgepb__backup_span__init(response->spans[i]);
        response->spans[i]->from = spans[i].from_s;
        response->spans[i]->until = spans[i].to_s;
    }
}

/* Lists the backups of the current lineage first, then those of other lineages with this cluster's ID. */
static void reply_list(struct reading *reading)
{
    const struct backup_catalog *catalog = &reading->catalog;
    const struct core *core = reading->backup->member->core;
    const struct backup_lineage *own = backup_catalog_lineage(catalog, core_lineage(core)->id);
    struct arena *arena = &reading->call->arena;
    Kedgepb__BackupListResponse response = KEDGEPB__BACKUP_LIST_RESPONSE__INIT;
    for (size_t i = 0; i < catalog->count; i++) {
        response.other_backups += &catalog->lineages[i] != own ? catalog->lineages[i].backup_count : 0;
    }
    response.header = header_of(reading->backup, reading->call);
    response.lineage = arena_printf(arena, "%" PRIx64, core_lineage(core)->id);
    response.n_unreadable = catalog->unreadable_count;
    response.unreadable = (char **)(uintptr_t)catalog->unreadable;
    response.backups =
        arena_alloc(arena, (response.other_backups + (own != NULL ? own->backup_count : 0) + 1) * sizeof(void *));
    if (own != NULL) {
        add_backups(&response, arena, own);
        add_spans(&response, arena, own);
    }
    for (size_t i = catalog->count; i-- > 0;) {
        if (&catalog->lineages[i] != own && catalog->lineages[i].cluster_id == core_cluster_id(core)) {
            add_backups(&response, arena, &catalog->lineages[i]);
        }
    }
    call_reply(reading->call, &response.base);
}

static int list_job(struct backup_job *job)
{
    const struct backup_shortcuts shortcuts = {.cached_manifests = true};
    return backup_catalog_skim(job->store, &shortcuts, &container_of(job, struct reading, list)->catalog);
}

static void listed(struct backup_job *job)
{
    end_reading(container_of(job, struct reading, list), job, reply_list);
}

static void list(void *service, struct call *call, const ProtobufCMessage *message)
{
    struct backup *backup = service;
    struct reading *reading = start_reading(backup, call);
    (void)message;
    if (reading != NULL) {
        reading->list = (struct backup_job){.run = list_job, .done = listed};
        backup_agent_post(backup->agent, BACKUP_QUEUE_READ, &reading->list);
    }
}

static void reply_verified(struct reading *reading)
{
    Kedgepb__BackupVerifyResponse response = KEDGEPB__BACKUP_VERIFY_RESPONSE__INIT;
    response.header = header_of(reading->backup, reading->call);
    response.backup = message_of(&reading->call->arena, &reading->verification.manifest);
    response.segments = reading->verification.segments;
    call_reply(reading->call, &response.base);
}

static void verified(struct backup_verification *verification)
{
    end_reading(container_of(verification, struct reading, verification), &verification->job, reply_verified);
}

static void verify(void *service, struct call *call, const ProtobufCMessage *message)
{
    struct backup *backup = service;
    const char *name = ((const Kedgepb__BackupVerifyRequest *)message)->name;
    int64_t time_s;
    if (*name != '\0' && !backup_name_parse(name, &time_s)) {
        call_fail_text(call, GRPC_INVALID_ARGUMENT, "%.64s is not the name of a backup", name);
        return;
    }
    struct reading *reading = start_reading(backup, call);
    if (reading != NULL) {
        snprintf(reading->verification.name, sizeof reading->verification.name, "%s", name);
        reading->verification.done = verified;
        backup_verification_start(backup->agent, &reading->verification);
    }
}

/* --- on-demand backups -------------------------------------------------------------------------------------------- */

struct now_call {
    struct backup_now now; /* must be the first field */
    struct backup *backup;
    struct call *call;
};

static void taken(struct backup_now *now, const struct backup_manifest *manifest, const char *error, bool started)
{
    struct now_call *state = (struct now_call *)now;
    if (error != NULL) {
        call_fail_text(state->call, started ? GRPC_INTERNAL : GRPC_FAILED_PRECONDITION, "%s", error);
    } else {
        Kedgepb__BackupNowResponse response = KEDGEPB__BACKUP_NOW_RESPONSE__INIT;
        response.header = header_of(state->backup, state->call);
        response.backup = message_of(&state->call->arena, manifest);
        call_reply(state->call, &response.base);
    }
    free(state);
}

static void now_cancelled(struct call *call, int reason)
{
    (void)reason;
    backup_now_cancel(call->state);
    free(call->state);
}

static void now(void *service, struct call *call, const ProtobufCMessage *message)
{
    static const struct call_handler handler = {.on_cancel = now_cancelled};
    struct now_call *state = mem_alloc(sizeof *state);
    const Kedgepb__BackupNowRequest *request = (const Kedgepb__BackupNowRequest *)message;
    *state = (struct now_call){.now = {.done = taken, .queue = request->wait}, .backup = service, .call = call};
    const char *unable = backup_now_start(state->backup->agent, &state->now);
    if (unable != NULL) {
        call_fail_text(call, GRPC_FAILED_PRECONDITION, "%s", unable);
        free(state);
        return;
    }
    call->state = state;
    call->handler = &handler;
}

/* --- status ------------------------------------------------------------------------------------------------------- */

static void status(void *service, struct call *call, const ProtobufCMessage *message)
{
    const struct backup *backup = service;
    const struct config *config = backup->member->config;
    const struct backup_agent_stats *stats = backup_agent_stats(backup->agent);
    Kedgepb__BackupStatusResponse response = KEDGEPB__BACKUP_STATUS_RESPONSE__INIT;
    (void)message;
    response.header = header_of(backup, call);
    response.target = text_of(config->backup_dir);
    response.schedule = text_of(config->backup_schedule);
    response.keep = text_of(config->backup_keep);
    response.compress = text_of(config->backup_compress);
    response.next = backup_schedule_next(&backup->settings.schedule, member_wall_ms() / 1000);
    response.running_since = backup_agent_running_since_s(backup->agent);
    response.running = response.running_since != 0;
    response.hanging = backup_agent_hangs(backup->agent);
    response.last = stats->last.name[0] != '\0' ? message_of(&call->arena, &stats->last) : NULL;
    response.last_failure = stats->last_failure_s;
    response.last_error = text_of(stats->last_error);
    response.successes = stats->successes;
    response.failures = stats->failures;
    call_reply(call, &response.base);
}

#define ROUTE(Name, name)                                                                                              \
    {                                                                                                                  \
        "/kedgepb.Backup/" Name, CALL_UNARY, CALL_CONTROL, &kedgepb__backup_##name##_request__descriptor,              \
            &kedgepb__backup_##name##_response__descriptor, name, NULL                                                 \
    }

static const struct call_route routes[] = {
    ROUTE("List", list),
    ROUTE("Now", now),
    ROUTE("Verify", verify),
    ROUTE("Status", status),
};

void backup_calls_register(struct backup *backup, struct services *services)
{
    access_route(services, services->server, routes, sizeof routes / sizeof routes[0], backup);
}

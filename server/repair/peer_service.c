/* The HTTP handlers for repair requests. core/repair/repair_service.h makes the decisions. */
#include "server/repair/peer_service.h"

#include "base/error.h"
#include "base/log.h"
#include "base/pb/pb.h"
#include "base/text/json_value.h"
#include "core/health/vitals.h"
#include "core/repair/repair.h"
#include "core/repair/repair_service.h"
#include "core/repair/restart.h"
#include "server/cluster/peers.h"
#include "server/repair/peer_protocol.h"
#include <inttypes.h>

#define MAX_URLS_BYTES 8192

static struct peer_transport *transport_of(const struct peer_service *self)
{
    return self->member->engine.peers->transport;
}

static uint64_t id_header(const struct http1_request *request, const char *name)
{
    uint64_t id;
    return peer_hexadecimal(http1_header(request, name), &id) ? id : RAFT_NONE;
}

/* Returns false after responding with a refusal. */
static bool admit_sender(const struct peer_service *self, struct http1_request *request, enum core_repair_request kind,
                         uint64_t from)
{
    static const int statuses[] = {[CORE_REPAIR_SENDER_REMOVED] = REFUSAL_SENDER_REMOVED,
                                   [CORE_REPAIR_UNKNOWN_SENDER] = REFUSAL_UNKNOWN_SENDER,
                                   [CORE_REPAIR_WRONG_RECEIVER] = REFUSAL_WRONG_RECEIVER,
                                   [CORE_REPAIR_OFF] = REFUSAL_OFF};
    const struct core_repair_admission admission =
        core_repair_admit(self->member->core, kind, from, id_header(request, "x-raft-to"));
    if (admission.result != CORE_REPAIR_ADMITTED) {
        http1_error(request, statuses[admission.result], admission.reason);
    }
    return admission.result == CORE_REPAIR_ADMITTED;
}

/* --- status ------------------------------------------------------------------------------------------------------- */

static void set_number(struct http1_request *request, const char *name, uint64_t number)
{
    http1_set(request, name, arena_printf(&request->arena, "%" PRIx64, number));
}

static void note_holder(struct vitals *vitals, struct http1_request *request, uint64_t from)
{
    struct arena *arena = &request->arena;
    const struct holders_cluster cluster = vitals_cluster(vitals, arena);
    if (id_header(request, REPAIR_RESTORED_HEADER) != 0) {
        holders_note_restored(&vitals->holders, &cluster, from, id_header(request, REPAIR_RESTORED_HEADER),
                              id_header(request, REPAIR_RESTORED_WRITES_HEADER) != 0);
    }
    const struct bytes packed =
        peer_description(http1_header(request, REPAIR_HOLDER_HEADER), arena_alloc(arena, PEER_DESCRIPTION_BYTES));
    const ProtobufCMessage *notice = pb_unpack(&kedgepb__holder_notice__descriptor, packed, arena, NULL);
    if (notice != NULL) {
        holders_note(&vitals->holders, &cluster, (const Kedgepb__HolderNotice *)notice);
    }
}

static void status(struct peer_service *self, struct http1_request *request, uint64_t from)
{
    const struct core_repair_status own = core_repair_status(self->member->core, from);
    if (self->member->engine.peers->vitals != NULL) {
        note_holder(self->member->engine.peers->vitals, request, from);
    }
    set_number(request, REPAIR_MEMBER_HEADER, own.member_id);
    set_number(request, REPAIR_APPLIED_HEADER, own.applied);
    set_number(request, REPAIR_LAST_INDEX_HEADER, own.last.index);
    set_number(request, REPAIR_LAST_TERM_HEADER, own.last.term);
    set_number(request, REPAIR_REVISION_HEADER, (uint64_t)own.revision);
    set_number(request, REPAIR_START_HEADER, (uint64_t)own.start_s);
    set_number(request, REPAIR_LEADER_HEADER, own.leader);
    set_number(request, REPAIR_SERVES_HEADER, own.serves);
    set_number(request, REPAIR_HEARD_HEADER, own.heard);
    set_number(request, REPAIR_REMOVED_HEADER, own.removed);
    set_number(request, REPAIR_REPLACES_VOTER_HEADER, own.replaces_voter);
    peer_describe(transport_of(self), request);
    http1_respond_text(request, 200, NULL, core_restart_state(self->member->core));
}

/* --- snapshot ----------------------------------------------------------------------------------------------------- */

static void snapshot(struct peer_service *self, struct http1_request *request, uint64_t from)
{
    uint64_t min_index;
    if (!admit_sender(self, request, CORE_REPAIR_SNAPSHOT, from)) {
        return;
    }
    struct bytes text = http1_query(request, "min-index", 0);
    if (text.len == 0 || !json_value_integer(text, false, 64, &min_index)) {
        http1_error(request, 400, "min-index must be a number");
        return;
    }
    const char *obstacle = self->upload != NULL && peer_upload_receiver(self->upload) != from
                               ? "it is sending a snapshot to another member"
                               : core_repair_obstacle(self->member->core, from, min_index);
    loop_again(self->member->loop);
    if (obstacle != NULL) {
        http1_error(request, REFUSAL_NOT_NOW, obstacle);
        return;
    }
    if (self->upload != NULL) {
        peer_upload_cancel(self->upload, "the member has asked again");
    }
    int error = peer_upload_start(&self->upload, self->member, request, from);
    if (error != 0) {
        http1_error(request, REFUSAL_NOT_NOW, error_text(error));
    }
}

/* --- replacement -------------------------------------------------------------------------------------------------- */

/* A member replacement in progress. It lives in the request's arena. */
struct replacing {
    struct core_replacement replacement;
    struct core *core;
    struct http1_request *request;
};

static void answer_replacement(struct core_replacement *replacement)
{
    struct http1_request *request = container_of(replacement, struct replacing, replacement)->request;
    if (replacement->result == CORE_REPLACE_DONE) {
        http1_respond_text(request, 200, "text/plain",
                           arena_printf(&request->arena, "%" PRIx64 "\n", replacement->new_id));
    } else {
        http1_error(request, replacement->result == CORE_REPLACE_LATER ? REFUSAL_NOT_NOW : REFUSAL_DECLINED,
                    replacement->reason);
    }
}

static void replacement_aborted(struct http1_request *request)
{
    struct replacing *replacing = request->state;
    core_replace_cancel(replacing->core, &replacing->replacement);
}

static bool read_urls(struct http1_request *request, struct core_replacement *replacement)
{
    struct arena *arena = &request->arena;
    const struct bytes body = request->body;
    struct url_list urls;
    if (body.len == 0 || body.len > MAX_URLS_BYTES || memchr(body.data, '\0', body.len) != NULL ||
        url_list_parse(arena, arena_printf(arena, "%.*s", (int)body.len, (const char *)body.data), &urls) != NULL) {
        return false;
    }
    char **texts = arena_alloc(arena, (urls.count + 1) * sizeof *texts);
    for (size_t i = 0; i < urls.count; i++) {
        texts[i] = arena_printf(arena, "%s", urls.items[i].text);
    }
    replacement->peer_urls = texts;
    replacement->peer_url_count = urls.count;
    return urls.count > 0;
}

static void replace(struct peer_service *self, struct http1_request *request, uint64_t from)
{
    if (!admit_sender(self, request, CORE_REPAIR_REPLACEMENT, from)) {
        return;
    }
    struct replacing *replacing = arena_alloc(&request->arena, sizeof *replacing);
    *replacing = (struct replacing){
        .replacement = {.old_id = from, .done = answer_replacement}, .core = self->member->core, .request = request};
    if (!read_urls(request, &replacing->replacement)) {
        http1_error(request, 400, "the body must be a comma-separated list of peer URLs");
        return;
    }
    request->state = replacing;
    request->on_abort = replacement_aborted;
    loop_again(self->member->loop);
    if (!core_replace(replacing->core, &replacing->replacement)) {
        answer_replacement(&replacing->replacement);
    }
}

/* --- the service -------------------------------------------------------------------------------------------------- */

void peer_service_start(struct peer_service *self, struct member *member)
{
    *self = (struct peer_service){.member = member};
    etcd_probe_start(&self->etcd_probe, member);
}

void peer_service_stop(struct peer_service *self)
{
    etcd_probe_stop(&self->etcd_probe);
    if (self->upload != NULL) {
        peer_upload_cancel(self->upload, error_text(ERR_STOPPED));
    }
}

bool peer_service_handle(void *owner, struct http1_request *request)
{
    static const struct {
        const char *path, *method;
        void (*handle)(struct peer_service *self, struct http1_request *request, uint64_t from);
    } routes[] = {
        {REPAIR_STATUS_PATH, "GET", status},
        {REPAIR_SNAPSHOT_PATH, "GET", snapshot},
        {REPAIR_REPLACE_PATH, "POST", replace},
    };
    struct peer_service *self = owner;
    if (!peer_admit(transport_of(self), request)) {
        return true;
    }
    for (size_t i = 0; i < sizeof routes / sizeof routes[0]; i++) {
        if (bytes_equal(request->path, bytes_str(routes[i].path))) {
            if (http1_is_only(request, routes[i].method)) {
                routes[i].handle(self, request, id_header(request, "x-server-from"));
            }
            return true;
        }
    }
    return false;
}

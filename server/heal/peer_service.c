/* Checks who sends a repair request, and answers it. */
#include "server/heal/peer_service.h"

#include "base/error.h"
#include "base/log.h"
#include "base/text/json_value.h"
#include "core/heal.h"
#include "core/restart.h"
#include "server/cluster/peers.h"
#include "server/heal/peer_protocol.h"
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

static bool refuse(struct http1_request *request, int status, const char *reason)
{
    http1_error(request, status, reason);
    return false;
}

/* As for a Raft stream, the request must name this member as its receiver, and another member as its sender. False: it was
 * refused. */
static bool admit_sender(const struct peer_service *self, struct http1_request *request, uint64_t from,
                         bool may_be_removed)
{
    const struct member *member = self->member;
    const struct kv *kv = core_kv(member->core);
    bool removed = kv_member_removed(kv, from);
    if (removed && !may_be_removed) {
        return refuse(request, REFUSAL_SENDER_REMOVED, "the sender was removed from the cluster");
    }
    if (from == member->id || (!removed && kv_member(kv, from) == NULL)) {
        return refuse(request, REFUSAL_UNKNOWN_SENDER, "the sender is not another member of this cluster");
    }
    if (id_header(request, "x-raft-to") != member->id) {
        return refuse(request, REFUSAL_WRONG_RECEIVER, "the request is for another member");
    }
    if (member->config->self_heal == SELF_HEAL_OFF) {
        return refuse(request, REFUSAL_OFF, "it runs with --self-heal=off");
    }
    return true;
}

/* --- status ------------------------------------------------------------------------------------------------------- */

static void set_number(struct http1_request *request, const char *name, uint64_t number)
{
    http1_set(request, name, arena_printf(&request->arena, "%" PRIx64, number));
}

/* Open to any sender, since a member without data may have no ID. Answered with --self-heal=off too, so that every member
 * that hears the sender can veto its replacement. */
static void status(struct peer_service *self, struct http1_request *request, uint64_t from)
{
    const struct member *member = self->member;
    const struct kv *kv = core_kv(member->core);
    set_number(request, REPAIR_MEMBER_HEADER, member->id);
    set_number(request, REPAIR_APPLIED_HEADER, kv_applied_index(kv));
    set_number(request, REPAIR_LEADER_HEADER, core_raft_status(member->core).leader);
    set_number(request, REPAIR_SERVES_HEADER, member->config->self_heal != SELF_HEAL_OFF);
    set_number(request, REPAIR_HEARD_HEADER, kv_member(kv, from) != NULL && core_heard_recently(member->core, from));
    set_number(request, REPAIR_REMOVED_HEADER, kv_member_removed(kv, from));
    http1_respond_text(request, 200, NULL, core_restart_state(member->core));
}

/* --- snapshot ----------------------------------------------------------------------------------------------------- */

/* Returns NULL, or why this member cannot send a snapshot now. */
static const char *snapshot_obstacle(const struct peer_service *self, struct http1_request *request, uint64_t from,
                                     uint64_t min_index)
{
    struct core *core = self->member->core;
    uint64_t applied = kv_applied_index(core_kv(core));
    /* A member has no peer port while it repairs itself. So nobody gets a snapshot in the name of a running member. */
    if (peer_active_since_ms(transport_of(self), from) != 0) {
        return "it is still connected to a running member with the sender's ID";
    }
    if (core_store_suspect(core)) {
        return "its own database may be corrupt";
    }
    if (applied < min_index) {
        return arena_printf(&request->arena, "it has applied index %" PRIu64 ", but %" PRIu64 " is needed", applied,
                            min_index);
    }
    if (core_disk_hangs(core) || core_degraded(core)) {
        return "its disk is full or does not respond";
    }
    if (self->upload != NULL && peer_upload_receiver(self->upload) != from) {
        return "it is sending a snapshot to another member";
    }
    return NULL;
}

static void snapshot(struct peer_service *self, struct http1_request *request, uint64_t from)
{
    uint64_t min_index;
    if (!admit_sender(self, request, from, false)) {
        return;
    }
    struct bytes text = http1_query(request, "min-index", 0);
    if (text.len == 0 || !json_value_integer(text, false, 64, &min_index)) {
        http1_error(request, 400, "min-index must be a number");
        return;
    }
    const char *obstacle = snapshot_obstacle(self, request, from, min_index);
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

/* In the request's arena. */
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
    if (!admit_sender(self, request, from, true)) {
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
}

void peer_service_stop(struct peer_service *self)
{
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

/* Collects the status of all members and serves /status. */
#include "grpc/http/status_page.h"

#include "base/check.h"
#include "base/error.h"
#include "base/pb/pb.h"
#include "base/text/escape.h"
#include "grpc/gateway/json.h"
#include "grpc/http/health_endpoint.h"
#include "grpc/service/observe/activity.h"
#include "grpc/service/observe/stages.h"
#include "grpc/status/console/console.h"
#include "grpc/status/overview.h"
#include <stdlib.h>

#define PEER_PATH "/kedge/vitals"
#define PEER_MS 1000
#define FRESH_MS 1000
#define SECONDS_A_LOOK 10
#define MOST_ROWS 20
#define MOST_KEY_BYTES (ESCAPE_NAME + 1) /* one more, so that the text and HTML show that a key was cut */

/* A request for another member's health stats. */
struct status_peer {
    struct status_page *page;
    struct core_peer_call call;
    Kedgepb__MemberOverview *member;
    uint64_t asked_ms;
};

struct viewer {
    struct list node;
    struct http1_request *request;
    bool sees_names, can_log_in;
};

/* --- this member's clients ---------------------------------------------------------------------------------------- */

/* Truncates a key. JSON shows keys in base64, so they need a length limit but no escaping. */
static void shorten(ProtobufCBinaryData *key)
{
    key->len = key->len < MOST_KEY_BYTES ? key->len : MOST_KEY_BYTES;
}

static void add_clients(struct status_page *page)
{
    Kedgepb__Overview *overview = page->overview;
    Kedgepb__ActivityResponse activity = KEDGEPB__ACTIVITY_RESPONSE__INIT;
    activity_report(page->services, &page->arena, MOST_ROWS, &activity);
    overview->clients = activity.clients;
    overview->n_clients = activity.n_clients;
    overview->client_hosts = activity_client_hosts(page->services, &page->arena, MOST_ROWS, &overview->n_client_hosts);
    overview->watches = activity.watches;
    overview->n_watches = activity.n_watches;
    for (size_t i = 0; i < overview->n_clients; i++) {
        char **name = &overview->clients[i]->common_name;
        char *shown = arena_alloc(&page->arena, ESCAPE_NAME);
        escape_text_into(shown, ESCAPE_NAME, bytes_str(*name));
        *name = shown;
    }
    for (size_t i = 0; i < overview->n_watches; i++) {
        shorten(&overview->watches[i]->key);
        shorten(&overview->watches[i]->range_end);
    }
}

static void add_stages(struct status_page *page)
{
    Kedgepb__Overview *overview = page->overview;
    const struct stages *stages = &page->services->stages;
    overview->stages = arena_alloc(&page->arena, STAGE_COUNT * sizeof *overview->stages);
    for (int i = 0; i < STAGE_COUNT && stages->count > 0; i++) {
        Kedgepb__Stage *stage = overview->stages[overview->n_stages++] = vitals_new(&page->arena, Stage, stage);
        stage->name = (char *)(uintptr_t)stage_names[i];
        stage->half_ms = stages_ms(stages, (enum stage)i, 50);
        stage->most_ms = stages_ms(stages, (enum stage)i, 99);
    }
}

/* --- responding --------------------------------------------------------------------------------------------------- */

static bool wants_html(struct http1_request *request, struct bytes format)
{
    struct bytes accept = http1_header(request, "accept");
    return format.data != NULL ? bytes_equal(format, bytes_str("html"))
                               : accept.len > 0 && memmem(accept.data, accept.len, "text/html", 9) != NULL;
}

/* json_print_message omits false fields, so "healthy" is printed explicitly: it is the field that users look for. */
static void print_json(const Kedgepb__Overview *overview, struct buffer *out)
{
    Kedgepb__Overview rest = *overview;
    struct buffer json = {0};
    rest.healthy = false;
    json_print_message(&rest.base, &json);
    buffer_printf(out, "{\"healthy\":%s,%.*s\n", overview->healthy ? "true" : "false", (int)json.len - 1,
                  (const char *)json.data + 1);
    buffer_free(&json);
}

/* A shallow copy. Other members may have sent names: their settings or their version can differ. */
static Kedgepb__Overview without_names(const Kedgepb__Overview *all, struct arena *arena)
{
    Kedgepb__Overview copy = *all;
    copy.restricted = true;
    copy.n_groups = copy.n_clients = copy.n_client_hosts = copy.n_watches = 0;
    copy.members = arena_alloc(arena, (all->n_members + 1) * sizeof *copy.members);
    for (size_t i = 0; i < all->n_members; i++) {
        Kedgepb__MemberOverview *member = copy.members[i] = arena_alloc(arena, sizeof *member);
        *member = *all->members[i];
        member->said = member->said == NULL ? NULL : vitals_without_names(member->said, arena);
    }
    return copy;
}

/* Frees the body. */
static void send_body(struct http1_request *request, const char *type, struct buffer *body)
{
    http1_set(request, "Cache-Control", "no-store");
    http1_set(request, "X-Content-Type-Options", "nosniff");
    http1_respond(request, 200, type, buffer_bytes(body));
    buffer_free(body);
}

static void send_html(struct http1_request *request, struct buffer *body)
{
    http1_set(request, "Content-Security-Policy", console_policy(&request->arena));
    send_body(request, "text/html; charset=utf-8", body);
}

static void respond(const struct status_page *page, const struct viewer *viewer)
{
    struct http1_request *request = viewer->request;
    Kedgepb__Overview overview = viewer->sees_names ? *page->overview : without_names(page->overview, &request->arena);
    overview_diagnose(&overview, &request->arena);
    struct buffer out = {0};
    struct bytes format = http1_query(request, "format", 0);
    if (bytes_equal(format, bytes_str("json"))) {
        print_json(&overview, &out);
        send_body(request, "application/json", &out);
    } else if (wants_html(request, format)) {
        console_page(&overview, viewer->can_log_in, &out);
        send_html(request, &out);
    } else {
        overview_text(&overview, &out);
        send_body(request, "text/plain; charset=utf-8", &out);
    }
}

/* Responds to the waiting requests, once all data has been gathered. */
static void conclude(struct status_page *page)
{
    page->gathering = false;
    page->gathered_ms = loop_now_ms(page->services->loop);
    struct list *node;
    while ((node = list_pop_front(&page->viewers)) != NULL) {
        respond(page, container_of(node, struct viewer, node));
    }
}

static void one_less(struct status_page *page)
{
    if (--page->open == 0) {
        conclude(page);
    }
}

/* --- gathering ---------------------------------------------------------------------------------------------------- */

static void heard(struct core_peer_call *call)
{
    struct status_peer *peer = call->owner;
    struct status_page *page = peer->page;
    call->path = NULL; /* marks the call as finished */
    if (call->error == 0 && call->status == 200) {
        struct bytes copy = arena_copy(&page->arena, call->response);
        Kedgepb__Vitals *vitals = (Kedgepb__Vitals *)pb_unpack(&kedgepb__vitals__descriptor, copy, &page->arena, NULL);
        uint64_t took_ms = loop_now_ms(page->services->loop) - peer->asked_ms;
        peer->member->said = vitals;
        peer->member->clock_ahead_ms =
            vitals == NULL ? 0 : vitals->wall_ms - core_wall_ms(page->core) + (int64_t)(took_ms / 2);
    } else if (call->error == 0 && call->status != 403 && call->status != 412) {
        /* The member is up but has no stats, for example because it runs etcd. 403 and 412 count as no response. */
        peer->member->said = vitals_new(&page->arena, Vitals, vitals);
    }
    one_less(page);
}

static void ask(struct status_page *page, struct status_peer *peer)
{
    peer->page = page;
    peer->asked_ms = loop_now_ms(page->services->loop);
    peer->call = (struct core_peer_call){.to = peer->member->id,
                                         .method = "GET",
                                         .path = PEER_PATH,
                                         .timeout_ms = PEER_MS,
                                         .done = heard,
                                         .owner = peer};
    page->open++;
    CHECK(page->env->peer_call != NULL);
    page->env->peer_call(page->env, &peer->call);
}

static void ask_members(struct status_page *page)
{
    Kedgepb__Overview *overview = page->overview;
    size_t count;
    const struct kv_member *members = kv_members(core_kv(page->core), &count);
    overview->members = arena_alloc(&page->arena, (count + 1) * sizeof *overview->members);
    page->peers = arena_zalloc(&page->arena, (count + 1) * sizeof *page->peers);
    page->peer_count = 0;
    for (size_t i = 0; i < count; i++) {
        Kedgepb__MemberOverview *m = overview->members[i] = vitals_new(&page->arena, MemberOverview, member_overview);
        m->id = members[i].id;
        m->name = arena_printf(&page->arena, "%s", members[i].name);
        m->learner = members[i].learner;
        m->url =
            members[i].client_url_count == 0 ? m->url : arena_printf(&page->arena, "%s", members[i].client_urls[0]);
        overview->n_members++;
        if (m->id != core_member_id(page->core) && page->env->peer_call != NULL) {
            page->peers[page->peer_count++].member = m;
        }
    }
    overview_sort_members(overview);
    for (size_t i = 0; i < page->peer_count; i++) {
        ask(page, &page->peers[i]);
    }
}

/* Adds a deep copy of this member's stats, because their strings point into the core and into reusable event slots. */
static void ask_self(struct status_page *page)
{
    for (size_t i = 0; i < page->overview->n_members; i++) {
        Kedgepb__MemberOverview *m = page->overview->members[i];
        if (m->id == core_member_id(page->core)) {
            struct bytes packed = pb_pack(&vitals_report(&page->vitals, &page->arena)->base, &page->arena);
            m->said = (Kedgepb__Vitals *)pb_unpack(&kedgepb__vitals__descriptor, packed, &page->arena, NULL);
            page->overview->asked = m->name;
        }
    }
}

static void used(struct usage *usage, bool too_many)
{
    struct status_page *page = container_of(usage, struct status_page, usage);
    page->using = false;
    usage_sort(usage, KEDGEPB__USAGE_REQUEST__ORDER__STORED);
    page->overview->groups = usage->groups;
    page->overview->n_groups = too_many ? 0 : usage->count < MOST_ROWS ? usage->count : MOST_ROWS;
    for (size_t i = 0; i < page->overview->n_groups; i++) {
        shorten(&usage->groups[i]->name);
    }
    one_less(page);
}

static void gather(struct status_page *page)
{
    arena_free(&page->arena);
    page->gathering = true;
    page->has_names = false;
    page->overview = vitals_new(&page->arena, Overview, overview);
    ask_members(page);
    ask_self(page);
    add_stages(page);
}

/* Only for a viewer who may see them, because this walks the index. */
static void gather_names(struct status_page *page)
{
    page->has_names = true;
    add_clients(page);
    page->usage =
        (struct usage){.services = page->services, .arena = &page->arena, .prefix = bytes_str(""), .done = used};
    page->using = true;
    page->open++;
    usage_begin(&page->usage);
}

/* --- the endpoints ------------------------------------------------------------------------------------------------ */

/* Returns true if the last overview is recent enough to be reused. */
static bool is_fresh(const struct status_page *page)
{
    return !page->gathering && page->overview != NULL &&
           loop_now_ms(page->services->loop) < page->gathered_ms + FRESH_MS;
}

static void aborted(struct http1_request *request)
{
    list_remove(&((struct viewer *)request->state)->node);
}

static void send_guide(struct http1_request *request, void (*print)(struct buffer *))
{
    struct buffer out = {0};
    print(&out);
    send_html(request, &out);
}

void status_page(struct status_page *page, struct http1_request *request, bool sees_names, bool can_log_in)
{
    if (bytes_equal(request->path, bytes_str("/status/troubleshooting"))) {
        send_guide(request, console_troubleshooting);
        return;
    }
    if (bytes_equal(request->path, bytes_str("/status/runbook"))) {
        send_guide(request, console_runbook);
        return;
    }
    struct viewer *viewer = arena_zalloc(&request->arena, sizeof *viewer);
    *viewer = (struct viewer){.request = request, .sees_names = sees_names, .can_log_in = can_log_in};
    if (is_fresh(page) && (page->has_names || !sees_names)) {
        respond(page, viewer);
        return;
    }
    request->state = viewer;
    request->on_abort = aborted;
    list_push_back(&page->viewers, &viewer->node);
    page->open++; /* keeps the count above 0 until the one_less below */
    if (!page->gathering) {
        gather(page);
    }
    if (sees_names && !page->has_names) {
        gather_names(page);
    }
    one_less(page);
}

void status_peer_endpoint(struct status_page *page, struct http1_request *request, bool sees_names)
{
    const Kedgepb__Vitals *vitals = vitals_report(&page->vitals, &request->arena);
    vitals = sees_names ? vitals : vitals_without_names(vitals, &request->arena);
    http1_respond(request, 200, "application/protobuf", pb_pack(&vitals->base, &request->arena));
}

/* --- each second -------------------------------------------------------------------------------------------------- */

static void second(struct loop_timer *timer)
{
    struct status_page *page = container_of(timer, struct status_page, second);
    vitals_second(&page->vitals);
    largest_group_second(&page->largest, page->services);
    if (!page->gathering && !is_fresh(page)) {
        arena_free(&page->arena);
        page->overview = NULL;
    }
    if (page->vitals.count % SECONDS_A_LOOK == 0) {
        server_sample_clients(page->server);
    }
    loop_timer_set(page->services->loop, timer, loop_now_ms(page->services->loop) + 1000);
}

void status_page_start(struct status_page *page)
{
    list_init(&page->viewers);
    page->vitals.core = page->core;
    page->vitals.env = page->env;
    page->second.fire = second;
    second(&page->second);
}

void status_page_stop(struct status_page *page)
{
    loop_timer_stop(page->services->loop, &page->second);
    largest_group_close(&page->largest);
    for (size_t i = 0; page->gathering && i < page->peer_count; i++) {
        if (page->peers[i].call.path != NULL) {
            page->env->peer_call_cancel(page->env, &page->peers[i].call);
        }
    }
    if (page->using) {
        usage_cancel(&page->usage);
    }
    arena_free(&page->arena);
}

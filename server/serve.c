/* The server's main loop: starts the member and its services, handles signals and shuts down. */
#include "server/serve.h"

#include "base/check.h"
#include "base/cli/version_text.h"
#include "base/net/address.h"
#include "base/os/clock.h"
#include "base/version.h"
#include "core/fence.h"
#include "core/health/histories.h"
#include "grpc/http/health_endpoint.h"
#include "server/cluster/local_address.h"
#include "server/log/log_maintenance.h"
#include "server/log/log_settings.h"
#include "server/process/fd_limits.h"
#include "server/process/notify.h"
#include "server/process/restart.h"
#include "server/serve_impl.h"
#include "server/startup/data_dir.h"
#include "server/startup/host.h"
#include "server/startup/lock_memory.h"
#include <errno.h>
#include <inttypes.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#define STOP_GRACE_MS 5000
#define REMOVED_STOP_MS 1000 /* mvcc.md "Membership" */
#define REMOVED_HANDS_OVER_MS 200
#define NOT_READY_ELECTIONS 3
#define NOT_READY_MAX_MS 3000

/* --- running the core on the event loop --------------------------------------------------------------------------- */

/* Stops the peers, and then the loop after one more iteration, which frees their connections. */
static void end_peers(struct serving *serving)
{
    if (serving->peers_gone) {
        loop_stop(&serving->loop);
        return;
    }
    serving->peers_gone = true;
    peers_stop(&serving->peers);
    loop_again(&serving->loop);
}

/* A removed member never learns the outcome of its clients' calls, so it fails them and refuses new ones. A leader
 * still learns outcomes until it has transferred leadership (core/apply.c), so it waits, but only briefly. */
static void end_calls_of_removed(struct serving *serving)
{
    struct core *core = serving->member.core;
    bool waits = core_raft_status(core).role == RAFT_LEADER &&
                 loop_now_ms(&serving->loop) < serving->removed_ms + REMOVED_HANDS_OVER_MS;
    if (serving->removed_ms != 0 && !serving->calls_ended && !waits) {
        serving->calls_ended = true;
        core_stop(core);
    }
}

static bool run_core(struct loop_hook *hook)
{
    struct serving *serving = container_of(hook, struct serving, core_hook);
    struct core *core = serving->member.core;
    /* Read the clock after the sockets, so that a lease's TTL never starts before its renewal was sent. */
    uint64_t now_ms = clock_monotonic_ns() / 1000000;
    log_events_late(&serving->events, now_ms);
    bool more = core_turn(core, now_ms, member_wall_ms());
    member_check_cluster_version(core_kv(core)); /* before this iteration's output is sent */
    uint64_t deadline = core_deadline(core);
    if (deadline == UINT64_MAX) {
        loop_timer_stop(&serving->loop, &serving->core_timer);
    } else {
        loop_timer_set(&serving->loop, &serving->core_timer, deadline);
    }
    leadership_log(&serving->leadership);
    log_events_write(&serving->events, now_ms, deadline);
    log_maintenance_write(&serving->member);
    if (!serving->served && !serving->stopping) {
        notify_busy(core_has_leader(core)); /* with a leader, the member is catching up */
    }
    end_calls_of_removed(serving);
    if (serving->clients_gone && core_stopped(core) && trace_finish(&serving->services.trace)) {
        end_peers(serving);
        return false;
    }
    return more;
}

static void core_due(struct loop_timer *timer)
{
    (void)timer; /* the timer only wakes the loop, which then runs the core */
}

/* --- stopping ----------------------------------------------------------------------------------------------------- */

static void close_port(struct http_port *port)
{
    listener_close(&port->listener);
    list_each(node, &port->listener.connections)
    {
        connection_close(container_of(node, struct connection, node));
    }
}

static void clients_stopped(void *owner)
{
    struct serving *serving = owner;
    for (size_t i = 0; i < serving->port_count; i++) {
        close_port(&serving->ports[i]);
    }
    forwarding_close(&serving->forwarding);
    status_page_stop(&serving->status);
    peer_service_stop(&serving->peer_service);
    scrub_stop(&serving->scrub);
    engine_abort_jobs(&serving->member.engine);
    core_stop(serving->member.core);
    serving->clients_gone = true;
    loop_wake(&serving->loop);
}

/* Logs the durations of the event loop iterations since the last call. */
static void log_turns(struct serving *serving)
{
    struct loop_turns *turns = &serving->loop.turns;
    log_info("event loop statistics", log_uint("turns", turns->total), log_uint("longest-us", turns->longest_ns / 1000),
             log_uint("above-500us", turns->longer[1]), log_uint("above-1ms", turns->longer[2]),
             log_uint("above-2ms", turns->longer[3]), log_uint("above-4ms", turns->longer[4]));
    *turns = (struct loop_turns){0};
}

static void stop_clients(void *owner)
{
    struct serving *serving = owner;
    services_stop(&serving->services);
    forwarding_stop(&serving->forwarding);
    server_stop(serving->server, STOP_GRACE_MS, clients_stopped, serving);
}

static void announce_and_stop(void *owner)
{
    struct serving *serving = owner;
    stop_notice_send(&serving->stop_notice, &serving->peers, stop_clients, serving);
}

/* Transfers leadership while clients are still served, so that their requests are forwarded to the new leader. */
void serve_stop(struct serving *serving)
{
    if (!serving->stopping) {
        serving->stopping = true;
        log_info("closing etcd server", log_str("name", serving->config->name),
                 log_str("data-dir", serving->config->data_dir));
        if (serving->removed_ms == 0 || serving->config->self_heal == SELF_HEAL_OFF) {
            notify_stopping(); /* otherwise systemd would kill a removed member that rejoins */
        }
        backup_abort(&serving->backup);
        leadership_transfer_on_stop(&serving->leadership, announce_and_stop, serving);
    }
}

/* --- restarting for a repair -------------------------------------------------------------------------------------- */

static void restart_now(void *owner)
{
    repair_restart_exec();
    stop_clients(owner); /* a signal arrived during the transfer */
}

static void announce_and_restart(void *owner)
{
    struct serving *serving = owner;
    stop_notice_send(&serving->stop_notice, &serving->peers, restart_now, serving);
}

static void restart_due(struct loop_timer *timer)
{
    struct serving *serving = container_of(timer, struct serving, restart);
    if (!serving->stopping) {
        serving->stopping = true;
        backup_abort(&serving->backup);
        leadership_transfer_on_stop(&serving->leadership, announce_and_restart, serving);
    }
}

/* --- removed from the cluster ------------------------------------------------------------------------------------- */

static void removal_due(struct loop_timer *timer)
{
    serve_stop(container_of(timer, struct serving, removal));
}

static void removed(void *owner)
{
    struct serving *serving = owner;
    log_warn("this member was removed from the cluster; stopping", log_hex("local-member-id", serving->member.id));
    serving->removed_ms = loop_now_ms(&serving->loop);
    marks_note_removal(serving->member.repairs, serving->member.config->self_heal);
    serving->removal.fire = removal_due;
    loop_timer_set(&serving->loop, &serving->removal, loop_now_ms(&serving->loop) + REMOVED_STOP_MS);
}

static void on_signal(uv_signal_t *handle, int signum)
{
    struct serving *serving = handle->data;
    if (signum == SIGHUP) {
        audit_log_reopen(&serving->audit);
        return;
    }
    if (signum == SIGUSR1) {
        log_turns(serving);
        return;
    }
    if (serving->stop_signal != 0) {
        return;
    }
    serving->stop_signal = signum;
    repair_restart_cancel();
    log_info("received signal; shutting down", log_str("signal", signum == SIGINT ? "interrupt" : "terminated"));
    serve_stop(serving);
}

static void watch_signals(struct serving *serving)
{
    static const int numbers[] = {SIGINT, SIGTERM, SIGUSR1, SIGHUP};
    size_t count = sizeof numbers / sizeof numbers[0] - !audit_log_is_file(&serving->audit);
    signal(SIGPIPE, SIG_IGN);
    for (size_t i = 0; i < count; i++) {
        CHECK(uv_signal_init(&serving->loop.uv, &serving->signals[i]) == 0);
        serving->signals[i].data = serving;
        CHECK(uv_signal_start(&serving->signals[i], on_signal, numbers[i]) == 0);
        uv_unref((uv_handle_t *)&serving->signals[i]);
    }
}

/* --- services ----------------------------------------------------------------------------------------------------- */

static void offer_metrics(struct serving *serving)
{
    bool extensive = strcmp(serving->config->metrics, "extensive") == 0;
    process_metrics_add(&serving->process_metrics, &serving->metrics);
    serving->server_metrics = (struct server_metrics){.member = &serving->member,
                                                      .peers = &serving->peers,
                                                      .events = &serving->events,
                                                      .services = &serving->services};
    server_metrics_add(&serving->server_metrics, &serving->metrics);
    serving->call_metrics = (struct metrics_calls){.server = serving->server, .extensive = extensive};
    metrics_calls_add(&serving->call_metrics, &serving->metrics);
    health_metrics_add(&serving->health_metrics, &serving->metrics);
}

static void begin_tracing(struct serving *serving)
{
    const struct config *config = serving->config;
    if (config->tracing.enabled) {
        const struct trace_export_options options = {.address = config->tracing.address,
                                                     .service = config->tracing.service_name,
                                                     .instance = config->tracing.instance_id,
                                                     .attributes = getenv("OTEL_RESOURCE_ATTRIBUTES"),
                                                     .headers = getenv("OTEL_EXPORTER_OTLP_HEADERS")};
        serving->services.trace.to = trace_export_new(&serving->loop, &options);
        serving->services.trace.per_million = (uint32_t)config->tracing.sampling_rate;
        random_seed(&serving->services.trace.random, random_entropy());
    }
}

static void lease_ran_out(struct core_env *env, int64_t id)
{
    struct serving *serving = container_of(env, struct serving, member.engine.env);
    char text[24];
    snprintf(text, sizeof text, "%016" PRIx64, (uint64_t)id);
    audit_event(&serving->audit.audit, member_wall_ms(), "a lease ran out", text);
}

static bool cannot_serve(struct core_env *env, uint64_t id)
{
    return forward_permits_cannot_serve(&container_of(env, struct serving, member.engine.env)->forwarding.permits, id);
}

static void watch_over(struct serving *serving)
{
    serving->status = (struct status_page){.core = serving->member.core,
                                           .env = &serving->member.engine.env,
                                           .services = &serving->services,
                                           .server = serving->server,
                                           .vitals = {.program = version_program()}};
    serving->services.vitals = &serving->status.vitals;
    serving->status.vitals.last_backup_s = &backup_agent_stats(serving->backup.agent)->last.time_s;
    if (serving->audit.audit.level != AUDIT_NONE) {
        serving->services.audit = &serving->audit.audit;
        serving->member.engine.env.lease_ran_out = lease_ran_out;
    }
    metrics_endpoint_add(&serving->metrics, &serving->audit.metrics);
    status_page_start(&serving->status);
}

static bool requires_client_certificates(const struct serving *serving)
{
    const struct config_tls *tls = &serving->config->client_tls;
    return serving->certificates.clients != NULL && (tls->cert_auth || *tls->trusted_ca_file != '\0');
}

static void open_client_ports(struct serving *serving)
{
    struct config *config = serving->config;
    serving->client_pages = serve_client_pages(serving);
    struct server_options settings = serve_client_options(serving);
    serving->server = server_new(&serving->loop, &settings);
    serving->gateway = (struct gateway){.server = serving->server,
                                        .max_receive_bytes = settings.max_receive_bytes,
                                        .intercept = services_intercept,
                                        .check = services_check,
                                        .observe = services_observe,
                                        .by_certificate = access_by_certificate,
                                        .owner = &serving->services,
                                        .clients = &serving->services.counts.json_clients};
    serving->services = (struct services){.core = serving->member.core,
                                          .loop = &serving->loop,
                                          .starting = true,
                                          .max_txn_ops = (uint32_t)config->max_txn_ops,
                                          .max_request_bytes = config->max_request_bytes,
                                          .election_ms = (uint32_t)config->election_timeout_ms,
                                          .bcrypt_cost = (unsigned)config->bcrypt_cost,
                                          .client_cert_auth_users = config->client_tls.cert_auth,
                                          .client_certs_required = requires_client_certificates(serving),
                                          .slow = {.apply = {.limit_ns = (uint64_t)config->warning_apply_duration_ns},
                                                   .unary = {.limit_ns = (uint64_t)config->warning_unary_duration_ns}}};
    begin_tracing(serving);
    /* Hooks run in the order in which they are added: the gRPC server, the core, then the services. */
    serving->core_hook.run = run_core;
    serving->core_timer.fire = core_due;
    loop_hook_add(&serving->loop, &serving->core_hook);
    services_register(&serving->services, serving->server);
    forwarding_start(&serving->forwarding, &serving->services, &serving->peers, serving->certificates.clients != NULL);
    serving->member.engine.env.cannot_serve = cannot_serve;
    metrics_endpoint_init(&serving->metrics);
    backup_start(&serving->backup, &serving->member, &serving->services);
    metrics_endpoint_add(&serving->metrics, &serving->backup.metrics);
    usage_metrics_init(&serving->usage_metrics, &serving->services, &serving->metrics);
    watch_over(serving);
    peer_service_start(&serving->peer_service, &serving->member);
    scrub_start(&serving->scrub, &serving->member, &serving->services, &serving->metrics);
    cert_expiry_start(&serving->expiry, &serving->loop, &serving->certificates, serving->peers.tls, config);
    metrics_endpoint_add(&serving->metrics, &serving->expiry.metrics);
    host_facts_start(&serving->facts, &serving->status.vitals, &serving->peers, &serving->backup, &serving->expiry,
                     &serving->certificates, &serving->audit.audit);
    metrics_endpoint_add(&serving->metrics, &serving->facts.metrics);
    client_expiry_start(&serving->facts.clients, &serving->certificates, &serving->metrics);
    serving->services.setup = setup_report_new(&serving->member.arena, config);
    offer_metrics(serving);
    bool apart = config->listen_client_http_urls.count > 0;
    serve_listen_to_clients(serving, &config->listen_client_urls, apart ? SERVER_GRPC_ONLY : SERVER_BOTH);
    serve_listen_to_clients(serving, &config->listen_client_http_urls, SERVER_HTTP_ONLY);
}

static void log_served(const struct url_list *urls, const char *traffic)
{
    for (size_t i = 0; i < urls->count; i++) {
        const struct url *url = &urls->items[i];
        bool secure = url->scheme == URL_HTTPS || url->scheme == URL_UNIXS;
        log_info(secure ? "serving client traffic securely"
                        : "serving client traffic insecurely; this is strongly discouraged!",
                 log_str("traffic", traffic), log_str("address", url->text));
    }
}

/* Starts serving clients, once the member has published itself (grpc.md "Ports"). */
static void ready(void *arg)
{
    struct serving *serving = arg;
    const struct config *config = serving->config;
    log_info("published local member to cluster through raft", log_hex("local-member-id", serving->member.id),
             log_hex("cluster-id", serving->member.cluster_id));
    log_info("ready to serve client requests");
    loop_timer_stop(&serving->loop, &serving->not_ready);
    serving->services.starting = false;
    serving->services.start_refusal = 0;
    server_start(serving->server);
    etcd_readable_begin(&serving->readable);
    serving->served = true;
    notify_ready();
    bool apart = config->listen_client_http_urls.count > 0;
    log_served(&config->listen_client_urls, apart ? "grpc" : "grpc+http");
    log_served(&config->listen_client_http_urls, "http");
}

static void still_not_ready(struct loop_timer *timer)
{
    struct serving *serving = container_of(timer, struct serving, not_ready);
    if (!serving->stopping) {
        server_accept_status_clients(serving->server);
    }
}

static void log_waiting_restore(const struct core *core)
{
    struct arena arena = {0};
    const Kedgepb__History *own = core_history_describe(core, &arena);
    if (own->standing->pending) {
        log_warn("the restored member waits for a majority", log_str("state", histories_waiting(&arena, own)),
                 log_str("advice", histories_waiting_advice(&arena, own)));
    }
    arena_free(&arena);
}

/* A member without a quorum never gets ready, and that is when its status matters most. During a normal start, a status
 * request waits like any other, so that it does not report the first election as an outage. */
static void await_ready(struct serving *serving)
{
    const bool awaits_majority = core_awaits_majority(serving->member.core);
    uint64_t wait_ms = awaits_majority ? 0 : NOT_READY_ELECTIONS * serving->config->election_timeout_ms;
    serving->not_ready.fire = still_not_ready;
    loop_timer_set(&serving->loop, &serving->not_ready,
                   loop_now_ms(&serving->loop) + (wait_ms < NOT_READY_MAX_MS ? wait_ms : NOT_READY_MAX_MS));
    core_on_ready(serving->member.core, ready, serving);
    if (awaits_majority) {
        log_waiting_restore(serving->member.core);
        notify_ready(); /* or `systemctl start` would block, and the operator would never start the next member */
    }
}

/* Tunes malloc to avoid pauses. Blocks of 64 KiB or more, such as a batch's records, use mmap and go back to the OS
 * individually. The heap is never trimmed, which would stall an iteration for a millisecond per few MiB. Fastbins are
 * off, because one later allocation would have to consolidate them all. */
static void settle_memory(void)
{
    mallopt(M_MXFAST, 0);
    mallopt(M_MMAP_THRESHOLD, 64 * 1024);
    mallopt(M_TRIM_THRESHOLD, -1);
}

/* Connects to peers from the advertised address (tls.md, "Local address"). */
static void choose_source(struct serving *serving)
{
    static struct address from;
    const char *host = local_address_find(serving->config, &from);
    if (host != NULL) {
        log_info("using the advertised address as the source of peer connections", log_str("local-address", host));
        serving->loop.dial_from = &from;
    }
}

void serve_open_member(struct serving *serving, struct config *config)
{
    serving->config = config;
    if (loop_init(&serving->loop) != 0) {
        log_fatal("failed to create the event loop");
    }
    serving->loop.max_connections = fd_limits_for_connections();
    serving->loop.reuse_port = config->reuse_port;
    choose_source(serving);
    certificates_open(&serving->certificates, config);
    member_start(&serving->member, config, &serving->loop);
    etcd_readable_init(&serving->readable, &serving->member);
    lock_memory(config);
    peers_start(&serving->peers, &serving->member, removed, serving);
    leadership_init(&serving->leadership, &serving->peers);
    serving->restart.fire = restart_due;
    repair_restart_attach(&serving->restart);
    log_events_init(&serving->events, &serving->member);
    log_maintenance_begin(&serving->member);
    audit_log_start(&serving->audit, &serving->loop, config);
}

void serve_open_ports(struct serving *serving)
{
    open_client_ports(serving);
    serve_open_http_ports(serving);
    await_ready(serving);
    loop_wake(&serving->loop);
}

bool serve_close(struct serving *serving)
{
    backup_report_stop(&serving->facts.backups);
    backup_stop(&serving->backup);
    loop_hook_remove(&serving->loop, &serving->core_hook);
    usage_metrics_close(&serving->usage_metrics);
    services_close(&serving->services);
    server_free(serving->server);
    services_free(&serving->services);
    etcd_readable_end(&serving->readable);
    const bool rejoins = serving->removed_ms != 0 && serving->stop_signal == 0 && host_can_rejoin(&serving->member);
    member_stop(&serving->member);
    audit_log_end(&serving->audit);
    return rejoins;
}

int serve(struct config *config)
{
    /* Never freed: the process exits afterwards, which also releases the connections that are still closing. */
    static struct serving the_one;
    struct serving *serving = &the_one;
    settle_memory();
    log_settings(config);
    member_check_lmdb(config);
    notify_begin();
    serve_open_member(serving, config);
    data_dir_pin(&serving->member);
    watch_signals(serving);
    serve_open_ports(serving);
    loop_run(&serving->loop);
    const bool rejoins = serve_close(serving);
    log_info("closed etcd server", log_str("name", config->name), log_str("data-dir", config->data_dir));
    if (rejoins) {
        log_warn("restarting the member to rejoin the cluster under a new ID");
        repair_restart_exec();
    }
    notify_end();
    return serving->stop_signal;
}

/* What the main loop (serve.c), its listeners (serve_ports.c) and the fuzz targets share. */
#ifndef SERVER_SERVE_IMPL_H
#define SERVER_SERVE_IMPL_H

#include "base/net/listener.h"
#include "grpc/gateway/gateway.h"
#include "grpc/http/endpoints.h"
#include "grpc/http/status_page.h"
#include "grpc/metrics/metrics_calls.h"
#include "grpc/metrics/metrics_endpoint.h"
#include "grpc/metrics/usage_metrics.h"
#include "grpc/server.h"
#include "grpc/service/services.h"
#include "server/audit/audit_log.h"
#include "server/backup/backup.h"
#include "server/cluster/leadership.h"
#include "server/cluster/peers.h"
#include "server/cluster/stop_notice.h"
#include "server/forward/forwarding.h"
#include "server/health/host_facts.h"
#include "server/log/log_events.h"
#include "server/member/member.h"
#include "server/metrics/server_metrics.h"
#include "server/migrate/etcd_readable.h"
#include "server/process/process_metrics.h"
#include "server/repair/peer_service.h"
#include "server/scrub/scrub.h"
#include "server/security/cert_expiry.h"
#include "server/security/certificates.h"
#include "server/settings/setup_report.h"

struct http_port {
    struct serving *serving;
    struct listener listener;
    struct pages pages;
    struct http1_options options;
};

struct serving {
    struct config *config;
    struct loop loop;
    struct certificates certificates;
    struct cert_expiry expiry;
    struct member member;
    struct readable readable;
    struct server *server;
    struct services services;
    struct forwarding forwarding;
    struct pages client_pages;
    struct gateway gateway;
    struct peers peers;
    struct leadership leadership;
    struct stop_notice stop_notice;
    struct log_events events;
    struct backup backup;
    struct metrics_endpoint metrics;
    struct process_metrics process_metrics;
    struct server_metrics server_metrics;
    struct metrics_calls call_metrics;
    struct metrics_source health_metrics;
    struct usage_metrics usage_metrics;
    struct status_page status;
    struct host_facts facts;
    struct peer_service peer_service;
    struct scrub scrub;
    struct audit_log audit;
    struct http_port *ports; /* metrics and peer listeners */
    size_t port_count;
    struct loop_hook core_hook;
    struct loop_timer core_timer, removal, restart, not_ready;
    uv_signal_t signals[4];
    int stop_signal;
    uint64_t removed_ms; /* when this member was removed from the cluster; 0 = it was not */
    bool served, stopping, calls_ended, clients_gone, peers_gone;
};

/* The steps of serve(), in order, for a zeroed struct. The event loop runs after the second, and ends some time after
 * serve_stop. serve_close returns true if the member was removed and a restart would bring it back. */
void serve_open_member(struct serving *serving, struct config *config);
void serve_open_ports(struct serving *serving);
void serve_stop(struct serving *serving);
bool serve_close(struct serving *serving);

/* Opens or creates the data directory and starts the member on the loop. On any error, logs the cause and the path and
 * exits without overwriting anything. Corruption is repaired first, as far as --self-heal allows. */
void member_start(struct member *member, struct config *config, struct loop *loop);
/* Call after core_stopped. Keeps member->arena, because jobs of the thread pool may still use its paths. Nothing waits
 * for those jobs, since a file system can hang. */
void member_stop(struct member *member);

struct server_options serve_client_options(struct serving *serving);
struct pages serve_client_pages(struct serving *serving);
/* These two exit if a port cannot be opened. */
void serve_listen_to_clients(struct serving *serving, const struct url_list *urls, enum server_protocols protocols);
void serve_open_http_ports(struct serving *serving); /* for peers and for metrics */

#endif

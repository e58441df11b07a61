/* Prints the server's etcd_* counters and gauges. */
#include "server/metrics/server_metrics.h"

#include "base/text/escape.h"
#include "base/version.h"
#include "core/priority.h"
#include "kv/cluster/alarm_name.h"
#include "kv/lease/lease.h"
#include "kv/watch/watch.h"
#include "server/metrics/time_metrics.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* --- the cluster -------------------------------------------------------------------------------------------------- */

static void print_info(const struct server_metrics *metrics, struct buffer *out)
{
    char label[64];
    const char *version = kv_cluster_version(core_kv(metrics->member->core));
    snprintf(label, sizeof label, "server_id=\"%" PRIx64 "\"", metrics->member->id);
    metrics_head(out, "etcd_server_id", "gauge", "1, with this member's ID as a label.");
    metrics_row(out, "etcd_server_id", label, 1);
    metrics_head(out, "etcd_server_version", "gauge", "The etcd version that this server reports.");
    metrics_row(out, "etcd_server_version", "server_version=\"" VERSION_ETCD "\"", 1);
    char build[128];
    snprintf(build, sizeof build, "version=\"" VERSION_KEDGE "\",commit=\"%s\"", version_commit());
    metrics_head(out, "kedge_build_info", "gauge", "1, with kedge's version and commit as labels.");
    metrics_row(out, "kedge_build_info", build, 1);
    if (version != NULL) {
        const char *patch = strrchr(version, '.');
        snprintf(label, sizeof label, "cluster_version=\"%.*s\"", (int)(patch - version), version);
        metrics_head(out, "etcd_cluster_version", "gauge", "The cluster version, which all members support.");
        metrics_row(out, "etcd_cluster_version", label, 1);
    }
}

static void print_gates(const struct server_metrics *metrics, struct buffer *out)
{
    metrics_head(out, "etcd_server_feature_enabled", "gauge", "1 for each enabled feature gate.");
    for (int i = 0; i < GATE_COUNT; i++) {
        char labels[96];
        snprintf(labels, sizeof labels, "name=\"%s\",stage=\"%s\"", gates_table[i].name, gates_table[i].stage);
        metrics_row(out, "etcd_server_feature_enabled", labels,
                    gates_on(&metrics->member->config->gates, (enum gate)i));
    }
}

static void print_promotions(const struct core_stats *stats, struct buffer *out)
{
    static const char name[] = "etcd_server_learner_promote_failures";
    metrics_counter(out, "etcd_server_learner_promote_successes",
                    "Successful learner promotions while this member was the leader.", stats->promotions_total);
    for (size_t i = 0; i < sizeof stats->promotions_failed / sizeof stats->promotions_failed[0]; i++) {
        char label[160];
        if (i == 0 && stats->promotions_failed[0].error != 0) {
            metrics_head(out, name, "counter",
                         "Failed learner promotions while this member was the leader, by reason.");
        }
        if (stats->promotions_failed[i].error != 0) {
            snprintf(label, sizeof label, "Reason=\"%s\"", error_text(stats->promotions_failed[i].error));
            metrics_row(out, name, label, (double)stats->promotions_failed[i].count);
        }
    }
}

static void print_consensus(struct core *core, struct buffer *out)
{
    struct core_stats stats = core_stats(core);
    struct raft_status raft = core_raft_status(core);
    const struct kv_member *self = kv_member(core_kv(core), core_member_id(core));
    metrics_gauge(out, "etcd_server_has_leader", "1 if this member has a leader.", raft.leader != RAFT_NONE);
    metrics_gauge(out, "etcd_server_is_leader", "1 if this member is the leader.", raft.role == RAFT_LEADER);
    metrics_gauge(out, "etcd_server_is_learner", "1 if this member is a learner.", self != NULL && self->learner);
    metrics_counter(out, "etcd_server_leader_changes_seen_total", "Leader changes seen.", stats.leader_changes_total);
    metrics_gauge(out, "etcd_server_proposals_committed_total", "Index of the newest committed entry.",
                  (double)stats.proposals_committed);
    metrics_gauge(out, "etcd_server_proposals_applied_total", "Index of the newest applied entry.",
                  (double)kv_applied_index(core_kv(core)));
    metrics_gauge(out, "etcd_server_proposals_pending", "Proposals waiting to be committed.",
                  (double)stats.proposals_pending);
    metrics_counter(out, "etcd_server_proposals_failed_total", "Proposals that were not committed in time.",
                    stats.proposals_failed_total);
    metrics_counter(out, "etcd_server_read_indexes_failed_total",
                    "Read index requests that failed because the leader was lost.", stats.reads_failed_total);
    metrics_counter(out, "etcd_server_slow_read_indexes_total",
                    "Read index requests that waited too long for the leader.", stats.reads_slow_total);
    metrics_gauge(out, "etcd_server_snapshot_apply_in_progress_total",
                  "1 while a snapshot from the leader is being applied.", stats.installing);
    print_promotions(&stats, out);
}

/* --- the backend -------------------------------------------------------------------------------------------------- */

static void print_backend(const struct member *member, struct buffer *out)
{
    struct kv_stats stats = kv_stats(core_kv(member->core));
    metrics_gauge(out, "etcd_server_quota_backend_bytes", "Database size at which writes are rejected, in bytes.",
                  (double)member->config->quota_backend_bytes);
    metrics_gauge(out, "etcd_mvcc_db_total_size_in_bytes", "Size of the database in bytes, excluding page padding.",
                  (double)stats.size_bytes);
    metrics_gauge(out, "etcd_mvcc_db_total_size_in_use_in_bytes",
                  "Size of the database in bytes, excluding page padding and free pages.",
                  (double)stats.size_in_use_bytes);
    metrics_gauge(out, "kedge_db_file_size_bytes", "Size of the database file in bytes.",
                  (double)backend_stats(kv_backend(core_kv(member->core))).size_bytes);
    metrics_gauge(out, "etcd_debugging_mvcc_keys_total", "Number of keys.", (double)stats.keys);
    metrics_gauge(out, "etcd_debugging_mvcc_current_revision", "The current revision.", (double)stats.revision);
    metrics_gauge(out, "etcd_debugging_mvcc_compact_revision", "The revision of the last compaction, -1 = none.",
                  (double)stats.compact_revision);
    struct core_stats core = core_stats(member->core);
    metrics_gauge(out, "etcd_mvcc_db_open_read_transactions", "Open read transactions.", (double)core.views);
    metrics_gauge(out, "etcd_disk_defrag_inflight", "1 while the database is being defragmented.", core.defragmenting);
    metrics_gauge(out, "etcd_disk_wal_write_bytes_total", "Bytes written to the WAL.",
                  (double)wal_written_bytes(member->engine.log_jobs.wal));
}

static void print_disk_writes(const struct engine *engine, struct buffer *out)
{
    static const char name[] = "kedge_disk_written_bytes_total";
    uint64_t wal, backend;
    if (engine_thread_written_bytes(&engine->log, &wal) && engine_thread_written_bytes(&engine->store, &backend)) {
        metrics_head(out, name, "counter", "Bytes written to the WAL and the backend, including padding and rewrites.");
        metrics_row(out, name, "to=\"wal\"", (double)wal);
        metrics_row(out, name, "to=\"backend\"", (double)backend);
    }
}

static void print_watchers(struct core *core, struct buffer *out)
{
    struct watch_stats stats = watch_stats(core_watch(core));
    metrics_gauge(out, "etcd_debugging_mvcc_watch_stream_total", "Open watch streams.", (double)stats.streams);
    metrics_gauge(out, "etcd_debugging_mvcc_watcher_total", "Number of watchers.", (double)stats.watchers);
    metrics_gauge(out, "etcd_debugging_mvcc_slow_watcher_total", "Unsynced (slow) watchers.",
                  (double)stats.slow_watchers);
    metrics_counter(out, "etcd_debugging_mvcc_events_total", "Events sent to watchers.", stats.events);
    metrics_gauge(out, "etcd_debugging_mvcc_pending_events_total", "Events waiting to be sent.",
                  (double)stats.pending_events);
}

static void print_leases(struct core *core, struct buffer *out)
{
    struct lease_stats stats = lease_stats(kv_leases(core_kv(core)));
    metrics_counter(out, "etcd_debugging_lease_granted_total", "Leases granted.", stats.granted);
    metrics_counter(out, "etcd_debugging_lease_revoked_total", "Leases revoked.", stats.revoked);
    metrics_counter(out, "etcd_debugging_lease_renewed_total", "Lease renewals, counted by the leader.", stats.renewed);
    metrics_counter(out, "etcd_debugging_server_lease_expired_total", "Leases expired.", stats.expired);
}

/* --- operation counters ------------------------------------------------------------------------------------------- */

static void print_work(const struct server_metrics *metrics, struct buffer *out)
{
    const struct log_events *events = metrics->events;
    struct kv *kv = core_kv(metrics->member->core);
    struct kv_counts counts = kv_stats(kv).counts;
    metrics_counter(out, "etcd_mvcc_put_total", "Put operations.", counts.puts);
    metrics_counter(out, "etcd_mvcc_delete_total", "Delete operations, on a key or a range.", counts.deletes);
    metrics_counter(out, "etcd_mvcc_range_total", "Range operations, on a key or a range.", counts.ranges);
    metrics_counter(out, "etcd_mvcc_txn_total", "Transactions with multiple operations.", counts.txns);
    metrics_gauge(out, "etcd_debugging_mvcc_total_put_size_in_bytes",
                  "Total size of the keys and values put, in bytes.", (double)counts.put_bytes);
    metrics_counter(out, "etcd_debugging_mvcc_db_compaction_keys_total", "Key revisions removed by compaction.",
                    events->keys_compacted);
    metrics_gauge(out, "etcd_debugging_mvcc_db_compaction_last", "Unix time at which the last compaction finished.",
                  (double)events->compacted_at_s);
    metrics_counter(out, "etcd_server_slow_apply_total", "Requests that took longer than --warning-apply-duration.",
                    metrics->services->slow.applied);
    metrics_counter(out, "etcd_server_heartbeat_send_failures_total", "Heartbeats that the leader sent late.",
                    events->late_heartbeats);
    metrics_gauge(out, "etcd_debugging_auth_revision", "Current revision of the auth store.",
                  (double)kv_auth(kv)->revision);
}

/* --- clients ------------------------------------------------------------------------------------------------------ */

static void print_version(struct buffer *out, const struct client_version *version, const char *type, uint64_t calls)
{
    struct buffer labels = {0};
    if (calls > 0) {
        buffer_printf(&labels, "type=\"%s\",client_api_version=\"", type);
        escape_label(&labels, bytes_str(version->name), ESCAPE_NAME);
        buffer_printf(&labels, "\"%c", 0);
        metrics_row(out, "etcd_server_client_requests_total", (const char *)labels.data, (double)calls);
        buffer_free(&labels);
    }
}

static void print_clients(const struct client_counts *counts, struct buffer *out)
{
    metrics_head(out, "etcd_server_client_requests_total", "counter", "Client requests, by client API version.");
    for (size_t i = 0; i < CLIENT_VERSIONS; i++) {
        print_version(out, &counts->versions[i], "unary", counts->versions[i].unary);
        print_version(out, &counts->versions[i], "stream", counts->versions[i].streams);
    }
    static const char failures[] = "etcd_network_server_stream_failures_total";
    if (counts->watches_failed + counts->keepalives_failed > 0) {
        metrics_head(out, failures, "counter", "Streams that failed because of what a client sent.");
        metrics_row(out, failures, "Type=\"receive\",API=\"watch\"", (double)counts->watches_failed);
        metrics_row(out, failures, "Type=\"receive\",API=\"lease-keepalive\"", (double)counts->keepalives_failed);
    }
}

static void print_tracing(const struct trace *trace, struct buffer *out)
{
    if (trace->to != NULL) {
        struct trace_export_counts spans = trace_export_counts(trace->to);
        metrics_counter(out, "kedge_trace_spans_sent_total", "Spans accepted by the collector.", spans.sent);
        metrics_counter(out, "kedge_trace_spans_dropped_total", "Spans dropped.", spans.dropped);
    }
}

static void print_alarms(const struct log_events *events, struct buffer *out)
{
    for (size_t i = 0; i < events->alarm_count; i++) {
        char labels[96];
        if (i == 0) {
            metrics_head(out, "etcd_debugging_server_alarms", "gauge", "1 for each active alarm.");
        }
        snprintf(labels, sizeof labels, "server_id=\"%" PRIx64 "\",alarm_type=\"%s\"", events->alarms[i].member_id,
                 alarm_name((int)events->alarms[i].type));
        metrics_row(out, "etcd_debugging_server_alarms", labels, 1);
    }
}

/* --- peers -------------------------------------------------------------------------------------------------------- */

struct link {
    const struct peer_counts *counts;
    bool active;
    char local[20], remote[20];
};

static double sent(const struct link *link)
{
    return (double)link->counts->sent_bytes;
}

static double received(const struct link *link)
{
    return (double)link->counts->received_bytes;
}

static double failed(const struct link *link)
{
    return (double)link->counts->sent_failures;
}

static double unread(const struct link *link)
{
    return (double)link->counts->received_failures;
}

static double sending(const struct link *link)
{
    return (double)link->counts->snapshots_out.under_way;
}

static double sent_snapshots(const struct link *link)
{
    return (double)link->counts->snapshots_out.good;
}

static double unsent_snapshots(const struct link *link)
{
    return (double)link->counts->snapshots_out.failed;
}

static double receiving(const struct link *link)
{
    return (double)link->counts->snapshots_in.under_way;
}

static double received_snapshots(const struct link *link)
{
    return (double)link->counts->snapshots_in.good;
}

static double unsaved_snapshots(const struct link *link)
{
    return (double)link->counts->snapshots_in.failed;
}

static double active(const struct link *link)
{
    return link->active;
}

static double disconnects(const struct link *link)
{
    return (double)link->counts->disconnects;
}

static void print_row(struct buffer *out, const char *name, const char *label, const struct link *link,
                      double (*value)(const struct link *link))
{
    char labels[96];
    if (label == NULL) {
        snprintf(labels, sizeof labels, "Local=\"%s\",Remote=\"%s\"", link->local, link->remote);
    } else {
        snprintf(labels, sizeof labels, "%s=\"%s\"", label, link->remote);
    }
    metrics_row(out, name, labels, value(link));
}

static void print_links(const struct link *links, size_t count, struct buffer *out)
{
    static const struct {
        const char *name, *type, *help;
        const char *label; /* NULL = both, Local and Remote */
        double (*value)(const struct link *link);
    } metrics[] = {
        {"etcd_network_peer_sent_bytes_total", "counter", "Bytes sent to a peer.", "To", sent},
        {"etcd_network_peer_received_bytes_total", "counter", "Bytes received from a peer.", "From", received},
        {"etcd_network_peer_sent_failures_total", "counter", "Messages that could not be sent to a peer.", "To",
         failed},
        {"etcd_network_peer_received_failures_total", "counter", "Invalid messages received from a peer.", "From",
         unread},
        {"etcd_network_snapshot_send_inflights_total", "gauge", "Snapshots being sent.", "To", sending},
        {"etcd_network_snapshot_send_success", "counter", "Snapshots sent successfully.", "To", sent_snapshots},
        {"etcd_network_snapshot_send_failures", "counter", "Snapshots that could not be sent.", "To", unsent_snapshots},
        {"etcd_network_snapshot_receive_inflights_total", "gauge", "Snapshots being received.", "From", receiving},
        {"etcd_network_snapshot_receive_success", "counter", "Snapshots received successfully.", "From",
         received_snapshots},
        {"etcd_network_snapshot_receive_failures", "counter", "Snapshots that could not be received.", "From",
         unsaved_snapshots},
        {"etcd_network_active_peers", "gauge", "1 if the peer is connected.", NULL, active},
        {"etcd_network_disconnected_peers_total", "counter", "Disconnections from a peer.", NULL, disconnects},
    };
    for (size_t i = 0; i < sizeof metrics / sizeof metrics[0] && count > 0; i++) {
        metrics_head(out, metrics[i].name, metrics[i].type, metrics[i].help);
        for (size_t j = 0; j < count; j++) {
            print_row(out, metrics[i].name, metrics[i].label, &links[j], metrics[i].value);
        }
    }
}

static const struct histogram *trips(const struct link *link)
{
    return &link->counts->trips;
}

static const struct histogram *sends(const struct link *link)
{
    return &link->counts->snapshots_out.took;
}

static const struct histogram *receipts(const struct link *link)
{
    return &link->counts->snapshots_in.took;
}

static void print_link_times(const struct link *links, size_t count, struct buffer *out)
{
    static const struct {
        const char *name, *help, *label;
        const struct histogram *(*of)(const struct link *link);
    } metrics[] = {
        {"etcd_network_peer_round_trip_time_seconds", "Round-trip time to a peer.", "To", trips},
        {"etcd_network_snapshot_send_total_duration_seconds", "Time to send a snapshot.", "To", sends},
        {"etcd_network_snapshot_receive_total_duration_seconds", "Time to receive a snapshot.", "From", receipts},
    };
    for (size_t i = 0; i < sizeof metrics / sizeof metrics[0] && count > 0; i++) {
        metrics_head(out, metrics[i].name, "histogram", metrics[i].help);
        for (size_t j = 0; j < count; j++) {
            char label[48];
            snprintf(label, sizeof label, "%s=\"%s\"", metrics[i].label, links[j].remote);
            metrics_histogram(out, metrics[i].name, label, metrics[i].of(&links[j]));
        }
    }
}

static void print_members(const struct server_metrics *metrics, struct buffer *out)
{
    size_t count, reached = 0;
    const struct kv_member *members = kv_members(core_kv(metrics->member->core), &count);
    struct link *links = mem_zalloc((count + 1) * sizeof *links);
    metrics_head(out, "etcd_network_known_peers", "gauge", "1 for each known peer.");
    for (size_t i = 0; i < count; i++) {
        struct link *link = &links[reached];
        char labels[96];
        snprintf(link->local, sizeof link->local, "%" PRIx64, metrics->member->id);
        snprintf(link->remote, sizeof link->remote, "%" PRIx64, members[i].id);
        snprintf(labels, sizeof labels, "Local=\"%s\",Remote=\"%s\"", link->local, link->remote);
        metrics_row(out, "etcd_network_known_peers", labels, 1);
        link->counts = peer_counts(metrics->peers->transport, members[i].id);
        link->active = peer_active_since_ms(metrics->peers->transport, members[i].id) != 0;
        reached += link->counts != NULL;
    }
    print_links(links, reached, out);
    print_link_times(links, reached, out);
    free(links);
}

static void print_priority(const struct core *core, struct buffer *out)
{
    const struct priority_status *status = priority_status(core);
    metrics_gauge(out, "kedge_leader_priority", "This member's --leader-priority.", status->priority);
    metrics_head(out, "kedge_leader_transfers_total", "counter",
                 "Automatic leadership transfers from this member, by reason.");
    for (enum priority_reason reason = 0; reason < PRIORITY_REASONS; reason++) {
        char labels[48];
        snprintf(labels, sizeof labels, "reason=\"%s\"", priority_reason_name(reason));
        metrics_row(out, "kedge_leader_transfers_total", labels, (double)status->succeeded[reason]);
    }
    metrics_counter(out, "kedge_leader_transfer_failures_total",
                    "Automatic leadership transfers from this member that failed.", status->failed);
}

/* --- all metrics -------------------------------------------------------------------------------------------------- */

static void print(struct metrics_source *source, struct buffer *out)
{
    const struct server_metrics *metrics = container_of(source, struct server_metrics, source);
    struct core *core = metrics->member->core;
    print_info(metrics, out);
    print_gates(metrics, out);
    print_consensus(core, out);
    print_backend(metrics->member, out);
    print_disk_writes(&metrics->member->engine, out);
    print_watchers(core, out);
    print_leases(core, out);
    print_work(metrics, out);
    print_clients(&metrics->services->counts, out);
    print_tracing(&metrics->services->trace, out);
    print_alarms(metrics->events, out);
    print_members(metrics, out);
    print_priority(core, out);
    time_metrics_print(metrics, out);
}

void server_metrics_add(struct server_metrics *metrics, struct metrics_endpoint *page)
{
    metrics->source.print = print;
    metrics_endpoint_add(page, &metrics->source);
}

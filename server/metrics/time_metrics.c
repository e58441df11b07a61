/* Prints the server's latency histograms. */
#include "server/metrics/time_metrics.h"

#include <stdio.h>

/* --- by kind of request ------------------------------------------------------------------------------------------- */

/* A kind of request has no histogram until its first request. */
static void print_kinds(struct buffer *out, const char *name, const char *format, struct histogram (*kinds)[2])
{
    for (unsigned kind = 0; kind < CORE_KINDS; kind++) {
        for (unsigned good = 0; good < 2; good++) {
            if (histogram_count(&kinds[kind][good]) > 0) {
                char kind_name[64], labels[160];
                core_kind_name(kind, kind_name);
                snprintf(labels, sizeof labels, format, kind_name, good ? "true" : "false");
                metrics_histogram(out, name, labels, &kinds[kind][good]);
            }
        }
    }
}

static void print_requests(struct core_times *times, struct buffer *out)
{
    metrics_head(out, "etcd_server_request_duration_seconds", "histogram", "Time from a request to its response.");
    print_kinds(out, "etcd_server_request_duration_seconds", "type=\"%s\",success=\"%s\"", times->requests);
    metrics_head(out, "etcd_server_apply_duration_seconds", "histogram", "Time to apply a log entry.");
    print_kinds(out, "etcd_server_apply_duration_seconds", "version=\"v3\",op=\"%s\",success=\"%s\"", times->entries);
    metrics_head(out, "etcd_server_range_duration_seconds", "histogram", "Time to read a range from the database.");
    metrics_histogram(out, "etcd_server_range_duration_seconds", "success=\"true\"", &times->ranges[1]);
    if (histogram_count(&times->ranges[0]) > 0) {
        metrics_histogram(out, "etcd_server_range_duration_seconds", "success=\"false\"", &times->ranges[0]);
    }
}

/* --- other histograms --------------------------------------------------------------------------------------------- */

static void print(struct buffer *out, const char *name, const struct histogram *histogram, const char *help)
{
    metrics_head(out, name, "histogram", help);
    metrics_histogram(out, name, "", histogram);
}

static void print_log(const struct engine *engine, struct buffer *out)
{
    const struct histogram *checkpoints = &engine->log_works[LOG_CHECKPOINTING];
    print(out, "etcd_disk_wal_fsync_duration_seconds", &engine->slow_sync.took, "Latency of WAL fsyncs.");
    print(out, "etcd_disk_wal_write_duration_seconds", &engine->log_works[LOG_COLLECTING],
          "Time to encode WAL records, before they are written and synced.");
    print(out, "etcd_snap_fsync_duration_seconds", checkpoints, "Time to write and sync a checkpoint file.");
    print(out, "etcd_debugging_snap_save_total_duration_seconds", checkpoints,
          "Time to write and sync a checkpoint file (same as etcd_snap_fsync_duration_seconds).");
}

static void print_backend(const struct server_metrics *metrics, const struct core_times *times, struct buffer *out)
{
    print(out, "etcd_disk_backend_commit_duration_seconds", &metrics->member->engine.commits,
          "Latency of backend commits.");
    print(out, "etcd_disk_backend_defrag_duration_seconds", &times->defragments, "Time to defragment the database.");
    print(out, "etcd_disk_backend_snapshot_duration_seconds", &times->snapshots,
          "Time to send a snapshot to a client or a peer.");
    print(out, "etcd_mvcc_hash_duration_seconds", &times->hashes, "Time to hash the whole database.");
    print(out, "etcd_mvcc_hash_rev_duration_seconds", &times->revision_hashes,
          "Time to hash the keys up to a revision.");
    print(out, "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds", &metrics->events->compactions,
          "Compactions.");
    print(out, "etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds", &times->compaction_slices,
          "Length of each pause that compaction causes for other work.");
    print(out, "etcd_debugging_lease_ttl_total", &times->lease_ttls, "TTLs of granted leases, in seconds.");
}

static void print_snapshots(const struct peers *peers, struct buffer *out)
{
    print(out, "etcd_snap_db_fsync_duration_seconds", &peers->snapshot_syncs, "Time to sync a received snapshot.");
    print(out, "etcd_snap_db_save_total_duration_seconds", &peers->snapshot_receives,
          "Time to save a received snapshot, from the first byte to the last sync.");
}

static void print_watches(const struct client_counts *counts, struct buffer *out)
{
    print(out, "etcd_debugging_server_watch_send_loop_watch_stream_duration_seconds", &counts->events,
          "Time to send events to a watch stream.");
    print(out, "etcd_debugging_server_watch_send_loop_watch_stream_duration_per_event_seconds", &counts->per_event,
          "Time to send events to a watch stream, per event.");
    print(out, "etcd_debugging_server_watch_send_loop_control_stream_duration_seconds", &counts->other_out,
          "Time to send a response without events to a watch stream.");
}

void time_metrics_print(const struct server_metrics *metrics, struct buffer *out)
{
    struct core_times *times = core_times(metrics->member->core);
    print_requests(times, out);
    print_log(&metrics->member->engine, out);
    print_backend(metrics, times, out);
    print_snapshots(metrics->peers, out);
    print_watches(&metrics->services->counts, out);
}

/* Saves the response to a snapshot request. */
#include "server/repair/peer_download.h"

#include "base/log.h"
#include "base/os/clock.h"
#include "base/os/dir.h"
#include "base/text/human.h"
#include "core/repair/restart.h"
#include "server/storage/wal_settings.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#define STALL_ELECTION_TIMEOUTS 10
#define PREPARE_MS (10 * 60 * 1000) /* a peer whose disk hangs would send padding forever */
#define LOG_EVERY_MS 5000

static uint64_t now_ms(void)
{
    return clock_monotonic_ns() / 1000000;
}

static const char *file_failure(struct peer_download *download, int error)
{
    download->failed_locally = error != ERR_CORRUPT_DATA;
    return arena_printf(download->arena, "%s", incoming_reason(download->file));
}

static const char *begin_database(struct peer_download *download)
{
    const struct peer_frame *frame = &download->frame;
    if (frame->at.index < download->min_index) {
        return arena_printf(download->arena, "the snapshot is at index %" PRIu64 ", but %" PRIu64 " is needed",
                            frame->at.index, download->min_index);
    }
    const char *snap_dir = download->generation->snap_dir;
    const int dir = open(snap_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir < 0) {
        download->failed_locally = true;
        return arena_printf(download->arena, "cannot open %s: %s", snap_dir, strerror(errno));
    }
    const uint64_t needed = restart_download_bytes(frame->database_bytes, wal_settings_segment_bytes());
    const uint64_t available = dir_free_bytes(dir);
    close(dir);
    if (available < needed) {
        download->failed_locally = true;
        return arena_printf(
            download->arena,
            "the snapshot and the new database need %s in %s, but only %s is free: free some space, for "
            "example by moving %s/damaged to another disk",
            human_bytes(download->arena, needed), snap_dir, human_bytes(download->arena, available),
            download->config->data_dir);
    }
    download->file = incoming_new(download->generation, frame->at);
    log_info("downloading a snapshot from a peer", log_uint("snapshot-index", frame->at.index),
             log_uint("bytes", frame->database_bytes));
    download->logged_ms = now_ms();
    return NULL;
}

static const char *write_database(struct peer_download *download, struct bytes data)
{
    int error = incoming_write(download->file, data);
    download->written += data.len;
    if (now_ms() >= download->logged_ms + LOG_EVERY_MS) {
        download->logged_ms = now_ms();
        log_info("still downloading a snapshot", log_uint("received-bytes", download->written),
                 log_uint("bytes", download->frame.database_bytes));
    }
    return error == 0 ? NULL : file_failure(download, error);
}

static const char *receive(void *arg, struct bytes in)
{
    struct peer_download *download = arg;
    const char *failure = NULL;
    while (failure == NULL && in.len > 0) {
        struct bytes database;
        failure = peer_frame_read(&download->frame, &in, &database);
        if (failure == NULL && download->frame.part == FRAME_DATABASE && download->file == NULL) {
            failure = begin_database(download);
        }
        if (failure == NULL && database.len > 0) {
            failure = write_database(download, database);
        }
    }
    if (failure == NULL && download->frame.part == FRAME_PADDING && now_ms() > download->begun_ms + PREPARE_MS) {
        return "the peer takes too long to prepare the snapshot";
    }
    return failure;
}

static const char *commit(struct peer_download *download)
{
    if (download->frame.part != FRAME_END) {
        return "the snapshot is incomplete";
    }
    char *path = generation_snapshot(download->generation, download->frame.at.index);
    int error = incoming_save(download->file, true);
    if (error == 0) {
        log_info("downloaded a snapshot from a peer", log_str("path", path), log_uint("bytes", download->written),
                 log_uint("took-ms", now_ms() - download->begun_ms));
    }
    free(path);
    return error == 0 ? NULL : file_failure(download, error);
}

void peer_download_run(struct peer_download *download, struct ask_request *request)
{
    download->begun_ms = now_ms();
    request->receive = receive;
    request->arg = download;
    ask_peers(download->config, download->arena, request, 1,
              STALL_ELECTION_TIMEOUTS * download->config->election_timeout_ms, NULL);
    if (request->failure == NULL) {
        request->failure = commit(download);
    }
    incoming_free(download->file);
}

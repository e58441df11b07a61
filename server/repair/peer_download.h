/* Downloads a snapshot from one peer to SNAP_DIR/INDEX.snap.db. Blocks. */
#ifndef SERVER_REPAIR_PEER_DOWNLOAD_H
#define SERVER_REPAIR_PEER_DOWNLOAD_H

#include "server/cluster/ask.h"
#include "server/repair/peer_frame.h"
#include "server/storage/incoming.h"

/* The caller zeroes this struct and sets the first four fields. */
struct peer_download {
    const struct config *config;
    const struct generation_config *generation;
    uint64_t min_index;
    struct arena *arena; /* for error messages */

    struct peer_frame frame; /* the caller frees it */
    bool failed_locally;     /* this member's disk is the cause, so no other peer can do better */

    /* private */
    struct incoming *file;
    uint64_t written;
    uint64_t begun_ms, logged_ms;
};

/* Sends the request. Afterwards request->failure is NULL if the file is verified and durable. Otherwise no file is left. */
void peer_download_run(struct peer_download *download, struct ask_request *request);

#endif

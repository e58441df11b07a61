/* Streams the backend as an etcd snapshot, a bbolt file (snapshot/export.h) that a worker generates while the
 * receiver reads it. Used for followers, clients and backups alike.
 *
 * The file's layout is computed first, so that its size is known. The worker then produces one chunk at a time. Two
 * chunks are in memory: one is produced while the receiver has the other, so the receiver sets the pace. A receiver
 * may keep a chunk as long as it likes, for example to retry an upload. A receiver that takes nothing for 30 s loses
 * the view, unless it is patient.
 *
 * Thread: the core's. */
#ifndef CORE_MEMBER_SNAPSHOT_STREAM_H
#define CORE_MEMBER_SNAPSHOT_STREAM_H

#include "core/core.h"
#include "snapshot/export.h"

/* A chunk consists of blobs that are small enough for malloc to reuse. Larger ones would be mapped and zeroed by the
 * kernel for each allocation. */
enum { SNAPSHOT_BLOB_BYTES = 32768, SNAPSHOT_CHUNK_BLOBS = 32 };

struct snapshot_chunk {
    struct shared *blobs[SNAPSHOT_CHUNK_BLOBS];
    size_t count;
    bool last;
    uint8_t checksum[SNAPSHOT_CHECKSUM]; /* of the whole snapshot; set in the last chunk, if requested */
};
/* Frees the blobs, and leaves the chunk empty. */
void snapshot_chunk_free(struct snapshot_chunk *chunk);

struct snapshot_stream;

/* The receiver's callbacks. Each may close the stream. */
struct snapshot_consumer {
    /* The stream's view is open, so its position and revision are known. May be NULL. */
    void (*opened)(struct snapshot_stream *feed);
    /* A chunk is ready: the first one, or the next one after snapshot_stream_take returned false. */
    void (*ready)(struct snapshot_stream *feed);
    /* The stream has failed, and the receiver must close it soon. The error is ERR_STOPPED, ERR_CORRUPT_DATA, or
     * ERR_TIMEOUT if the view did not open or the receiver took nothing for 30 s. */
    void (*failed)(struct snapshot_stream *feed, int error);
    /* Called after snapshot_stream_close, when the stream may be freed. */
    void (*closed)(struct snapshot_stream *feed);
};

/* The owner embeds this, zeroes it and sets the first five fields. */
struct snapshot_stream {
    const struct snapshot_consumer *target;
    size_t chunk_blobs; /* blobs per chunk; larger chunks delay the worker's other jobs for longer */
    bool checksum;
    bool outline; /* see snapshot_export_add_outline */
    bool patient; /* see core_view.patient */

    struct core_view *view;        /* readable once `opened` is called */
    struct snapshot_chunk reading; /* snapshot_stream_read's current chunk; has the checksum at the end */

    /* private */
    size_t read_blobs, read_bytes; /* the position in `reading` */
    struct snapshot_export *export;
    struct snapshot_chunk made;
    bool planned, working, wanted;
};

/* Opens a stream with a new client view (core_view.for_client). Returns 0, or ERR_STOPPED with nothing to close. */
int snapshot_stream_open(struct snapshot_stream *feed, struct core *core);
/* Opens a stream for another member. It does not wait for clients' views, and includes only committed batches. */
int snapshot_stream_open_for_member(struct snapshot_stream *feed, struct core *core);
/* Starts a stream on an open, heap-allocated view, and takes ownership of the view (core_env.send_snapshot). */
void snapshot_stream_begin(struct snapshot_stream *feed, struct core_view *view);

/* The snapshot's size without its checksum. Valid after the first `ready`. */
uint64_t snapshot_stream_bytes(const struct snapshot_stream *feed);
/* Moves the next chunk to the caller, which counts as progress. If none is ready, returns false; `ready` follows. */
bool snapshot_stream_take(struct snapshot_stream *feed, struct snapshot_chunk *chunk);
/* An alternative to snapshot_stream_take. Copies up to cap bytes and returns their number, or 0 at the end. After
 * ERR_AGAIN, `ready` is called when there is more. */
ptrdiff_t snapshot_stream_read(struct snapshot_stream *feed, uint8_t *out, size_t cap);
/* Restarts the 30 s timeout. A receiver that consumes a chunk slowly calls this whenever it makes progress. */
void snapshot_stream_progress(struct snapshot_stream *feed);
/* Call once. `closed` is called inside this call, or when the worker's job returns. */
void snapshot_stream_close(struct snapshot_stream *feed);

#endif

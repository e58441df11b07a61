/* Streams the backend as an etcd snapshot, a bbolt file (snapshot/export.h) that a worker generates while the
 * receiver reads it. Used for followers, clients and backups alike.
 *
 * The file's layout is computed first, so that its size is known. The worker then produces one chunk at a time. Two
 * chunks are in memory: one is produced while the receiver has the other, so the receiver sets the pace. A receiver
 * may keep a chunk as long as it likes, for example to retry an upload. A receiver that takes nothing for 30 s loses
 * the view.
 *
 * Thread: the core's. */
#ifndef CORE_MEMBER_SNAPSHOT_STREAM_H
#define CORE_MEMBER_SNAPSHOT_STREAM_H

#include "core/core.h"
#include "snapshot/export.h"

/* A blob is small enough to come from the heap and go back to it: larger ones would be mapped, and cleared by the
 * system, each time anew. */
enum { SNAPSHOT_BLOB_BYTES = 32768, SNAPSHOT_CHUNK_BLOBS = 32 };

struct snapshot_chunk {
    struct shared *blobs[SNAPSHOT_CHUNK_BLOBS];
    size_t count;
    bool last;
    uint8_t checksum[SNAPSHOT_CHECKSUM]; /* of the whole image: with its last piece, if it was asked for */
};
/* Leaves it empty. */
void snapshot_chunk_free(struct snapshot_chunk *piece);

struct snapshot_stream;

/* Each may close the feed. */
struct snapshot_consumer {
    /* The view is open, and feed->view tells of which moment it is. NULL = the target needn't know. */
    void (*opened)(struct snapshot_stream *feed);
    /* There is a piece: the first one, or one that was asked for in vain. */
    void (*ready)(struct snapshot_stream *feed);
    /* No more will come: ERR_TIMEOUT (the target took nothing for 30 s, or the view did not open), ERR_STOPPED, ERR_CORRUPT_DATA. The target
     * closes the feed, soon. */
    void (*failed)(struct snapshot_stream *feed, int error);
    /* After snapshot_stream_close: nobody uses the feed any more. */
    void (*closed)(struct snapshot_stream *feed);
};

/* Embedded in its owner, zeroed, then the first three set. */
struct snapshot_stream {
    const struct snapshot_consumer *target;
    size_t piece_blobs; /* in a piece; what other work waits for that is behind it at the worker */
    bool checksum;

    struct core_view *view;        /* to be looked at from `opened` on */
    struct snapshot_chunk reading; /* snapshot_stream_read's; has the checksum at the end */

    /* private */
    size_t read_blobs, read_bytes; /* the position in `reading` */
    struct snapshot_export *export;
    struct snapshot_chunk made;
    bool planned, working, wanted;
};

/* Of a view of its own, one that is for a client (core_view.for_client). 0, or ERR_STOPPED: then there is nothing to
 * close. */
int snapshot_stream_open(struct snapshot_stream *feed, struct core *core);
/* The same for another member, which does not wait for clients' views. The view has only what is stored. */
int snapshot_stream_open_for_member(struct snapshot_stream *feed, struct core *core);
/* Of a view that is open already, heap memory, which becomes the feed's (core_env.send_snapshot). */
void snapshot_stream_begin(struct snapshot_stream *feed, struct core_view *view);

/* From the first `ready` on: without the checksum. */
uint64_t snapshot_stream_bytes(const struct snapshot_stream *feed);
/* The next piece becomes the caller's. False: there is none, and `ready` comes when there is. Counts as progress. */
bool snapshot_stream_take(struct snapshot_stream *feed, struct snapshot_chunk *piece);
/* Instead of snapshot_stream_take: copies up to cap bytes. Returns their number, 0 at the end, or ERR_AGAIN if `ready` will
 * tell when there are more. */
ptrdiff_t snapshot_stream_read(struct snapshot_stream *feed, uint8_t *out, size_t cap);
/* Who takes a piece little by little tells of each bit: 30 s more. */
void snapshot_stream_progress(struct snapshot_stream *feed);
/* Once. `closed` comes inside of it, or when the worker is back. */
void snapshot_stream_close(struct snapshot_stream *feed);

#endif

/* Encodes and decodes the two streams between members (peer.md "message stream", "msgapp stream, version 2"), without
 * any I/O. Both ends of a msgapp stream remember the last term and index sent, so consecutive appends carry only their
 * entries and the commit index.
 *
 *     message   { u64 length, raftpb.Message }…                     link heartbeat: an empty MsgHeartbeat
 *     msgapp    0                                                   link heartbeat
 *               1, u64 count, { u64 length, raftpb.Entry }…, u64 commit
 *               2, u64 length, raftpb.Message
 *
 * Every u64 is big-endian. The reader allocates memory only for bytes that have arrived, never for a claimed length. */
#ifndef RAFT_PEER_STREAM_CODEC_H
#define RAFT_PEER_STREAM_CODEC_H

#include "raft/message.h"

enum stream_kind { STREAM_MESSAGE, STREAM_MSGAPP };
#define STREAM_KINDS 2

#define STREAM_LIMIT_BYTES ((uint64_t)512 << 20) /* per message, or for all entries of a frame */

struct stream_position {
    uint64_t term, index;
};

/* --- writing ------------------------------------------------------------------------------------------------------ */

/* Encodes one message at a time, incrementally, into buffers of any size. Zero it, then set `kind`. */
struct stream_writer {
    enum stream_kind kind;
    struct stream_position last;
    const struct raft_message *message; /* the message being written; NULL = none */
    bool short_frame;                   /* a msgapp frame of type 1 */
    size_t step;                        /* 0: the leading fields; 1…n: the entries; n + 1: the trailing fields */
    uint8_t head[96];
    size_t head_len, head_sent;
    struct bytes data; /* the entry data that follows `head` */
};

/* The message must live until stream_write_done is true. CHECKs that the previous message is done. */
void stream_write_begin(struct stream_writer *writer, const struct raft_message *message);
static inline bool stream_write_done(const struct stream_writer *writer)
{
    return writer->message == NULL;
}
/* Writes the next bytes of the message, at most `cap`, and returns their number. */
size_t stream_write(struct stream_writer *writer, uint8_t *out, size_t cap);

/* Encodes a link heartbeat, which may be written only between messages. */
#define STREAM_HEARTBEAT_MAX 10
size_t stream_heartbeat(enum stream_kind kind, uint8_t out[STREAM_HEARTBEAT_MAX]);

/* --- reading ------------------------------------------------------------------------------------------------------ */

enum stream_wanted {
    STREAM_TYPE,
    STREAM_LENGTH,
    STREAM_BODY,
    STREAM_COUNT,
    STREAM_ENTRY_LENGTH,
    STREAM_ENTRY,
    STREAM_COMMIT
};

/* Zero it, then set `kind`, `local` and `remote`. */
struct stream_reader {
    enum stream_kind kind;
    uint64_t local, remote; /* member IDs, which a frame of type 1 omits */
    struct stream_position last;
    enum stream_wanted wanted;
    bool begun;
    uint64_t length;       /* of the message or entry that is being read */
    uint64_t entries_left; /* in the current frame */
    uint64_t frame_bytes;  /* size of the frame's entries so far */
    struct buffer partial; /* collects a field that arrives in several parts */
    bool partial_used;     /* `partial` was consumed, and is cleared at the next call */
    struct raft_message_owner owner;
};

/* Consumes *in up to the end of the next message, skipping link heartbeats. Returns 1 with *message, which is valid
 * until the next call; 0 if it needs more input; or ERR_MALFORMED, after which the stream is unusable. */
int stream_read(struct stream_reader *reader, struct bytes *in, struct raft_message *message);
void stream_reader_free(struct stream_reader *reader); /* leaves it zeroed */

#endif

/* The body of the response to a snapshot request:
 *
 *     zero bytes    any number, while the sender prepares the snapshot
 *     'S'
 *     8 bytes       the size of the database, big-endian
 *     4 bytes       the size of the metadata, big-endian
 *     metadata      position and membership, encoded as a .snap file, which has its own checksum
 *     database      a bbolt file
 *     32 bytes      the SHA-256 of the database */
#ifndef SERVER_REPAIR_PEER_FRAME_H
#define SERVER_REPAIR_PEER_FRAME_H

#include "raft/types.h"
#include <openssl/types.h>

/* Appends everything from the 'S' to the end of the metadata. */
void peer_frame_head(struct buffer *out, uint64_t database_bytes, struct raft_position at,
                     const struct raft_conf_state *conf, struct bytes v2_json);

enum peer_frame_part { FRAME_PADDING, FRAME_SIZES, FRAME_METADATA, FRAME_DATABASE, FRAME_CHECKSUM, FRAME_END };

/* An incremental parser. Zero it before the first byte. */
struct peer_frame {
    enum peer_frame_part part; /* the part being read; FRAME_END = complete and verified */

    /* Valid from FRAME_DATABASE on. */
    uint64_t database_bytes;
    struct raft_position at;
    struct raft_conf_state conf;
    struct bytes v2_json;

    /* private */
    uint64_t left; /* bytes remaining in the current part */
    struct buffer collected, metadata;
    EVP_MD_CTX *digest;
};

/* Consumes bytes from *in, at most to the end of the current part. Sets *database to those bytes if they belong to the
 * database, otherwise to empty. Returns NULL or an error; after an error, the parser must be freed. */
const char *peer_frame_read(struct peer_frame *frame, struct bytes *in, struct bytes *database);
/* Frees the parser's memory and zeroes it. */
void peer_frame_free(struct peer_frame *frame);

#endif

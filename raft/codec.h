/* Hand-written protobuf codecs for Raft's types. They appear in every WAL record and peer message, and must match etcd
 * 3.7's encoding byte for byte (samples/README.md, last paragraph: fields ascending, proto2 fields present if set). The
 * decoders check lengths before use, skip unknown fields, and nest at most two levels deep. */
#ifndef RAFT_CODEC_H
#define RAFT_CODEC_H

#include "raft/types.h"

/* Encodes a raftpb.Entry up to where its data starts, and returns that length. The whole message is raft_entry_bytes()
 * longer. Type is omitted for a normal entry, and Data if it is NULL. */
#define RAFT_ENTRY_HEAD_MAX 40
size_t raft_entry_encode_head(uint8_t out[RAFT_ENTRY_HEAD_MAX], const struct raft_entry *entry);

/* Fills in *entry except its data. *data is a view into `in`, NULL if the field is absent. 0 or ERR_MALFORMED. */
int raft_entry_decode(struct bytes in, struct raft_entry *entry, struct bytes *data);

/* raftpb.HardState. All three fields are written, even if they are 0. */
#define RAFT_HARD_STATE_MAX 33
size_t raft_hard_state_encode(uint8_t out[RAFT_HARD_STATE_MAX], struct raft_hard_state state);
int raft_hard_state_decode(struct bytes in, struct raft_hard_state *state);

/* raftpb.ConfState. IDs are written unpacked; packed IDs are read too. with_auto_leave writes field 5 even if it is
 * false, as etcd's Raft does (wal.md ".snap file"; a restore omits it). Decoding accepts at most 4,096 IDs per set and
 * overwrites *conf, which the caller frees. After an error, *conf is empty. */
void raft_conf_state_encode(struct buffer *out, const struct raft_conf_state *conf, bool with_auto_leave);
int raft_conf_state_decode(struct bytes in, struct raft_conf_state *conf);

/* raftpb.ConfChange. Encoding omits id if it is 0 and context if it is NULL, and always writes type. After decoding,
 * context is a view into `in`. */
void raft_conf_change_encode(struct buffer *out, const struct raft_conf_change *change);
int raft_conf_change_decode(struct bytes in, struct raft_conf_change *change);

/* raftpb.ConfChangeV2. Refuses more than RAFT_CHANGES_MAX changes. An empty message is an empty change. */
int raft_conf_change_v2_decode(struct bytes in, struct raft_conf_change_v2 *change);

#endif

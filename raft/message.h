/* Encodes and decodes messages between members as raftpb.Message, in etcd 3.7's format. Each type carries exactly the
 * fields in raft.md's table "Message fields", in ascending order, and kedge's hints if it has any. The entries in
 * proposals, read requests and read responses have no term or index. The decoder checks lengths before use, skips
 * unknown fields, nests at most three levels deep, and allocates only in proportion to its input. */
#ifndef RAFT_MESSAGE_H
#define RAFT_MESSAGE_H

#include "raft/types.h"

/* etcd puts at most 1 MiB of entries into a message (or one larger one), and the smallest entry takes four bytes. */
#define RAFT_MESSAGE_ENTRIES_MAX ((size_t)262144)

/* Owns the memory that a decoded or copied message points to. A zeroed owner is empty and valid. Reusing an owner for
 * the next message releases the previous message. */
struct raft_message_owner {
    struct raft_entry *entries; /* each holds a reference to its data */
    size_t count, capacity;
    struct raft_conf_state conf;
    struct buffer data; /* the snapshot_data of a copied message */
};

void raft_message_owner_clear(struct raft_message_owner *owner); /* drops the references, but keeps the array */
void raft_message_owner_free(struct raft_message_owner *owner);  /* leaves it empty and valid */

/* Decodes a raftpb.Entry and appends it to the owner's entries. 0 or ERR_MALFORMED. */
int raft_message_owner_add(struct raft_message_owner *owner, struct bytes entry);

/* Overwrites *message. Its entries and configuration (NULL if absent) belong to `owner`, and snapshot_data is a view
 * into `in`. Entry data is copied once, into shared buffers. Returns 0; ERR_MALFORMED for invalid protobuf, a context
 * above RAFT_CONTEXT_MAX, more than RAFT_MESSAGE_ENTRIES_MAX entries or too many members; or ERR_INVALID for a type
 * that is never sent (raft.md: local types). After an error the owner is empty. raft_step validates IDs and terms. */
int raft_message_decode(struct bytes in, struct raft_message *message, struct raft_message_owner *owner);

/* Copies a message into *to and `owner`. Entry data is referenced instead of copied. */
void raft_message_copy(struct raft_message *to, struct raft_message_owner *owner, const struct raft_message *from);

/* raft_message_size returns the encoded length. raft_message_encode appends the encoding to `out`. */
size_t raft_message_size(const struct raft_message *message);
void raft_message_encode(struct buffer *out, const struct raft_message *message);

/* Encode a message in three parts, so that the caller can write entry data without copying it: the fields before the
 * entries; the header of entry `at`, which its raft_entry_bytes() of data must follow; and the fields after the
 * entries. Each returns the number of bytes written. A RAFT_MSG_SNAPSHOT needs raft_message_encode instead. */
#define RAFT_MESSAGE_FRONT_MAX 80
#define RAFT_MESSAGE_ENTRY_MAX 64
#define RAFT_MESSAGE_BACK_MAX 80
size_t raft_message_front(uint8_t out[RAFT_MESSAGE_FRONT_MAX], const struct raft_message *message);
size_t raft_message_entry(uint8_t out[RAFT_MESSAGE_ENTRY_MAX], const struct raft_message *message, size_t at);
size_t raft_message_back(uint8_t out[RAFT_MESSAGE_BACK_MAX], const struct raft_message *message);

/* True if members send this type to each other. Other types are local to etcd's Raft library. */
bool raft_message_type_travels(uint64_t type);

const char *raft_message_type_name(enum raft_message_type type); /* etcd's name, such as "MsgApp" */

#endif

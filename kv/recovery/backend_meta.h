/* Metadata that ties a backend to its member and WAL. It is kept in the table `kedge`, which no snapshot or hash
 * includes. At startup it shows whether backend and WAL belong together (core/start/identity.c). A backend
 * without it (one just built from a snapshot, or by an early kedge 0.1) is accepted with any WAL that fits its
 * position. */
#ifndef KV_RECOVERY_BACKEND_META_H
#define KV_RECOVERY_BACKEND_META_H

#include "kv/backend/backend.h"

/* Whose it is: numbers of eight bytes. */
#define MARK_MEMBER_ID "member-id"
#define MARK_CLUSTER_ID "cluster-id"

/* A restore made it, up to this entry, and it was not started yet: only the log that was made with it belongs to it. */
#define MARK_RESTORED "restored"

/* The last entry with data that was applied. What is committed never changes, so the store's own log has that very
 * entry. Two logs of one member, of two lives of its cluster, have not: each request carries an id that has the time in
 * it. */
struct kv_entry_mark {
    uint64_t index; /* 0 = none */
    uint32_t crc;   /* CRC-32C of the entry's last KV_ENTRY_MARK_BYTES: there the id is */
};

enum { KV_ENTRY_MARK_BYTES = 256, KV_ENTRY_MARK_SIZE = 12 };

struct kv_entry_mark kv_entry_mark(uint64_t index, struct bytes data);

/* Its row. */
struct backend_op kv_entry_mark_row(struct kv_entry_mark mark, uint8_t value[KV_ENTRY_MARK_SIZE]);
/* The stored one; index 0: there is none. */
struct kv_entry_mark kv_entry_mark_read(struct backend_read *read);

#endif

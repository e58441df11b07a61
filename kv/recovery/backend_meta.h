/* Metadata that ties a backend to its member and WAL. It is kept in the table `kedge`, which no snapshot or hash
 * includes. At startup it shows whether backend and WAL belong together (core/start/identity.c). A backend
 * without it (one just built from a snapshot, or by an early kedge 0.1) is accepted with any WAL that fits its
 * position. */
#ifndef KV_RECOVERY_BACKEND_META_H
#define KV_RECOVERY_BACKEND_META_H

#include "kv/backend/backend.h"

/* The member and cluster that the backend belongs to, as 8-byte numbers. */
#define MARK_MEMBER_ID "member-id"
#define MARK_CLUSTER_ID "cluster-id"

/* The log index of a restored backend that was never started. Only the WAL of the same restore may accompany it. */
#define MARK_RESTORED "restored"

/* Identifies the last applied entry that has data. Committed entries never change, so the backend's own WAL has exactly
 * this entry. A WAL from another incarnation of the cluster does not, because each request id contains a timestamp. */
struct kv_entry_mark {
    uint64_t index; /* 0 = none */
    uint32_t crc;   /* CRC-32C of the entry's last KV_ENTRY_MARK_BYTES, which contain the id */
};

enum { KV_ENTRY_MARK_BYTES = 256, KV_ENTRY_MARK_SIZE = 12 };

struct kv_entry_mark kv_entry_mark(uint64_t index, struct bytes data);

/* The put that stores the mark. */
struct backend_op kv_entry_mark_row(struct kv_entry_mark mark, uint8_t value[KV_ENTRY_MARK_SIZE]);
/* Reads the stored mark; index 0 = there is none. */
struct kv_entry_mark kv_entry_mark_read(struct backend_read *read);

#endif

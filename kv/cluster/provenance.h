/* Where a member's database came from. A copy of a wrong database is wrong too, so only an independent database counts
 * as evidence against another member's (core/repair/repair_evidence.c). The backend keeps this in the table `kedge`,
 * which no hash or snapshot includes. It is local, not replicated. */
#ifndef KV_CLUSTER_PROVENANCE_H
#define KV_CLUSTER_PROVENANCE_H

#include "kv/backend/backend.h"

enum kv_provenance {
    KV_INDEPENDENT, /* built from the log, or confirmed by a comparison */
    KV_COPIED,      /* from a peer's snapshot */
    KV_ADOPTED,     /* from etcd or an older release, so its history may differ from its cluster's */
};

struct kv;

enum kv_provenance kv_provenance(const struct kv *kv);
void kv_set_provenance(struct kv *kv, enum kv_provenance provenance); /* stored with the next batch */
/* The record for a database that is being built. Its bytes are static. */
struct backend_op kv_provenance_row(enum kv_provenance provenance);

#endif

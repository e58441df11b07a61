/* Unfinished replacements, in which a repair (core/repair/repair.h) removes a member in order to add it again. They
 * distinguish such a removal from an operator's, which is final.
 *
 * The removal's ConfChange has KV_REPLACEMENT_CONTEXT, which etcd and older releases ignore. A member that applies it
 * keeps a record in the table `kedge`. No snapshot includes that table, so a member can lack a record. Records
 * therefore never affect the result of an entry. */
#ifndef KV_CLUSTER_REPLACEMENTS_H
#define KV_CLUSTER_REPLACEMENTS_H

#include "kv/kv.h"

#define KV_REPLACEMENT_CONTEXT "{\"kedgeReplace\":true}"

/* The member that a replacement removed, until a member is added with one of its peer URLs; otherwise NULL. Valid until
 * the next entry is applied. */
const struct kv_member *kv_awaits_replacement(const struct kv *kv, uint64_t id);
/* Is this a learner that took the peer URLs of a voter that a replacement removed? */
bool kv_replaces_voter(const struct kv *kv, uint64_t id);

#endif

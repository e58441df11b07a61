/* The limit on the number of learners (--max-learners), and the learners that a restore leaves. */
#ifndef KV_CLUSTER_LEARNERS_H
#define KV_CLUSTER_LEARNERS_H

#include <stdbool.h>
#include <stddef.h>

struct kv;
struct kv_member;

/* Adding a learner beyond this number fails with ERR_TOO_MANY_LEARNERS when the change is applied. The entry carries
 * its proposer's number, so that all members decide alike, also when they replay it after the flag has changed. Only for an
 * entry without one does each member use its own, as etcd does. */
size_t kv_max_learners(const struct kv *kv);

/* Whether this learner holds the place of a voter after a restore (struct snapshot_takeover), and has not started yet.
 * No other learner has a name before it has started. */
bool kv_learner_is_expected(const struct kv_member *member);

#endif

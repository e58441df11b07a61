/* The limit on the number of learners (--max-learners). */
#ifndef KV_CLUSTER_LEARNERS_H
#define KV_CLUSTER_LEARNERS_H

#include <stddef.h>

struct kv;

/* Adding a learner beyond this number fails with ERR_TOO_MANY_LEARNERS when the change is applied. */
size_t kv_max_learners(const struct kv *kv);

#endif

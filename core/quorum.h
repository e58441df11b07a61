/* The arithmetic of quorums, for all code outside raft/. A learner never counts, unless the caller follows a rule of etcd
 * that counts it, and says so. */
#ifndef CORE_QUORUM_H
#define CORE_QUORUM_H

#include <stdbool.h>
#include <stddef.h>

static inline size_t quorum_size(size_t voters)
{
    return voters / 2 + 1;
}

static inline bool quorum_is_met(size_t count, size_t voters)
{
    return count >= quorum_size(voters);
}

/* Whether the other voters are a quorum without these. */
static inline bool quorum_can_spare(size_t absent, size_t voters)
{
    return absent <= voters && quorum_is_met(voters - absent, voters);
}

/* The most voters that the quorum can spare. */
static inline size_t quorum_tolerance(size_t voters)
{
    return voters == 0 ? 0 : voters - quorum_size(voters);
}

/* How many voters must be connected before a member is added, as in etcd. They are then a quorum even if the new member
 * never starts. An only voter is exempt, or no cluster could grow. */
static inline size_t quorum_needed_to_add(size_t voters)
{
    return voters <= 1 ? voters : quorum_size(voters + 1);
}

#endif

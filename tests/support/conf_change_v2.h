/* Encodes raftpb.ConfChangeV2, which kedge only decodes. */
#ifndef TESTS_SUPPORT_CONF_CHANGE_V2_H
#define TESTS_SUPPORT_CONF_CHANGE_V2_H

#include "raft/codec.h"

/* Omits transition if it is 0 and context if it is NULL, and always writes each change's type and node_id. */
void raft_conf_change_v2_encode(struct buffer *out, const struct raft_conf_change_v2 *change);

#endif

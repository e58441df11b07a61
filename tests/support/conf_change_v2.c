#include "tests/support/conf_change_v2.h"

#include "base/pb/wire.h"

void raft_conf_change_v2_encode(struct buffer *out, const struct raft_conf_change_v2 *change)
{
    if (change->transition != RAFT_TRANSITION_AUTO) {
        wire_append_number(out, 1, change->transition);
    }
    for (size_t i = 0; i < change->change_count; i++) {
        uint8_t one[40];
        size_t n = wire_put_number(one, 1, change->changes[i].type);
        n += wire_put_number(one + n, 2, change->changes[i].node_id);
        wire_append_bytes(out, 2, bytes_of(one, n));
    }
    if (change->context.data != NULL) {
        wire_append_bytes(out, 3, change->context);
    }
}

/* Compares the identities of two members. */
#include "raft/peer/identity.h"

#include "base/canary.h"

bool peer_identities_conflict(struct peer_identity a, struct peer_identity b)
{
    if (a.history != 0 && b.history != 0 && !CANARY(HISTORIES_NOT_FENCED)) {
        return a.history != b.history;
    }
    return a.fingerprint != 0 && b.fingerprint != 0 && a.fingerprint != b.fingerprint;
}

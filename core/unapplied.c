/* Classifies committed entries before they are applied. Keys and values are skipped, never decoded. */
#include "core/core_impl.h"

#include "base/canary.h"
#include "base/pb/pb.h"
#include "base/pb/wire.h"

#define SCAN_ENTRIES 16384
#define MAX_FIELDS 8 /* an entry has a header and one request */

/* Fields of InternalRaftRequest. */
enum { LEASE_GRANT = 8, LEASE_REVOKE = 9, FIRST_AUTH = 1000, AUTHENTICATE = 1012, LAST_AUTH = 1299 };

uint16_t unapplied_lease_subject(int64_t id)
{
    return (uint16_t)(SUBJECT_FIRST_LEASE + (uint64_t)id % (SUBJECTS - SUBJECT_FIRST_LEASE));
}

static bool record_lease(struct unapplied *unapplied, const struct raft_entry *entry)
{
    struct arena arena = {0};
    const Etcdserverpb__InternalRaftRequest *request = (const Etcdserverpb__InternalRaftRequest *)pb_unpack_within(
        &etcdserverpb__internal_raft_request__descriptor, shared_bytes(entry->data), (struct pb_limits){.elements = 32},
        &arena, NULL);
    bool decoded = request != NULL;
    if (decoded && request->lease_grant != NULL) {
        unapplied->last[unapplied_lease_subject(request->lease_grant->id)] = entry->index;
    }
    if (decoded && request->lease_revoke != NULL && !CANARY(REVOKED_YET_RENEWED)) {
        unapplied->last[unapplied_lease_subject(request->lease_revoke->id)] = entry->index;
    }
    arena_free(&arena);
    return decoded;
}

/* False if the entry has an unusual form, so that only apply can tell what it does. */
static bool record_entry(struct unapplied *unapplied, const struct raft_entry *entry)
{
    struct bytes rest = shared_bytes(entry->data);
    for (unsigned i = 0; i < MAX_FIELDS && rest.len > 0; i++) {
        struct wire_field next;
        if (wire_next(&rest, &next) != 1 || ((next.tag & 7) != WIRE_VARINT && (next.tag & 7) != WIRE_BYTES)) {
            return false;
        }
        const uint32_t field = next.tag >> 3;
        if ((field == LEASE_GRANT || field == LEASE_REVOKE) && !record_lease(unapplied, entry)) {
            return false;
        }
        if (field >= FIRST_AUTH && field <= LAST_AUTH && field != AUTHENTICATE) {
            unapplied->last[SUBJECT_AUTH] = entry->index;
        }
    }
    return rest.len == 0;
}

bool unapplied_scan(struct core *core, uint64_t index)
{
    struct unapplied *unapplied = &core->reads.unapplied;
    if (unapplied->scanned < core->applied) {
        unapplied->scanned = core->applied;
    }
    if (index > unapplied->scanned + SCAN_ENTRIES) {
        return false;
    }
    for (; unapplied->scanned < index; unapplied->scanned++) {
        const struct raft_entry *entry = raft_peek_entry(core->raft, unapplied->scanned + 1);
        if (entry == NULL || (entry->type == RAFT_ENTRY_NORMAL && !record_entry(unapplied, entry))) {
            return false;
        }
    }
    return true;
}

bool unapplied_affects(const struct core *core, uint16_t subject)
{
    return core->reads.unapplied.last[subject] > core->applied;
}

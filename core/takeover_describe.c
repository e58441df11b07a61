/* Collects what the rules of a restore need to know about a member. */
#include "core/takeover.h"

#include "base/pb/wire.h"
#include "kv/cluster/learners.h"
#include "kv/cluster/lineage.h"
#include "raft/ids.h"
#include <inttypes.h>
#include <stdlib.h>

/* Limits that keep a description small, because it travels in an HTTP header. */
#define DESCRIBED_MEMBERS 16
#define NAME_BYTES 100

#define JITTER_MS 500 /* a busy host may pause between reading two clocks */

uint64_t takeover_address(const char *const *peer_urls, size_t count)
{
    return ids_member(peer_urls, count, "");
}

int64_t takeover_set_back_ms(int64_t then_ms, int64_t now_ms)
{
    return llabs(then_ms - now_ms) > JITTER_MS ? then_ms - now_ms : 0;
}

/* --- client writes ------------------------------------------------------------------------------------------------ */

/* Field numbers of kv/raft_internal.proto. */
enum { FIELD_LEASE_REVOKE = 9, FIELD_HEADER = 100, FIELD_EXPIRY = 1001 };

/* Any other request counts as a write, including one that this release does not know. */
static bool changes_no_data(uint64_t field)
{
    /* ID, range, compaction, alarm and lease checkpoint; logins and reads of users and roles; versions and attributes. */
    static const uint64_t fields[] = {1, 3, 7, 10, 11, 1012, 1013, 1102, 1106, 1107, 1202, 1300, 1301};
    for (size_t i = 0; i < sizeof fields / sizeof fields[0] && fields[i] <= field; i++) {
        if (fields[i] == field) {
            return true;
        }
    }
    return false;
}

static bool is_expiry(struct bytes header)
{
    struct wire_field field;
    while (wire_next(&header, &field) > 0) {
        if (field.tag == WIRE_TAG(FIELD_EXPIRY, WIRE_VARINT)) {
            return field.number != 0;
        }
    }
    return false;
}

bool takeover_is_client_write(const struct raft_entry *entry)
{
    struct bytes data = shared_bytes(entry->data);
    struct wire_field field;
    bool revokes = false, expires = false;
    while (entry->type == RAFT_ENTRY_NORMAL && wire_next(&data, &field) > 0) {
        if (field.tag == WIRE_TAG(FIELD_HEADER, WIRE_BYTES)) {
            expires = is_expiry(field.bytes);
        } else if (field.tag >> 3 == FIELD_LEASE_REVOKE) {
            revokes = true;
        } else if (!changes_no_data(field.tag >> 3)) {
            return true;
        }
    }
    return entry->type != RAFT_ENTRY_NORMAL || (revokes && !expires);
}

/* --- descriptions ------------------------------------------------------------------------------------------------- */

char *takeover_name(const char *name, uint64_t id, struct arena *arena)
{
    bool fits = name != NULL && name[0] != '\0' && strlen(name) <= NAME_BYTES;
    return fits ? arena_printf(arena, "%s", name) : arena_printf(arena, "%" PRIx64, id);
}

Kedgepb__Standing__Place takeover_place_of(const struct kv_member *member, bool restored)
{
    if (kv_learner_is_expected(member) || (restored && member->name[0] != '\0' && member->client_url_count == 0)) {
        return KEDGEPB__STANDING__PLACE__EXPECTED;
    }
    return !member->learner          ? KEDGEPB__STANDING__PLACE__VOTER
           : member->name[0] != '\0' ? KEDGEPB__STANDING__PLACE__LEARNER
                                     : KEDGEPB__STANDING__PLACE__ADDED;
}

Kedgepb__History *takeover_describe_members(const struct kv_member *members, size_t count, bool restored,
                                            struct arena *arena)
{
    Kedgepb__History *out = arena_alloc(arena, sizeof *out);
    Kedgepb__Standing *standing = arena_alloc(arena, sizeof *standing);
    kedgepb__history__init(out);
    kedgepb__standing__init(standing);
    out->standing = standing;
    out->n_members = standing->n_addresses = standing->n_places = count < DESCRIBED_MEMBERS ? count : DESCRIBED_MEMBERS;
    out->members = arena_alloc(arena, DESCRIBED_MEMBERS * sizeof *out->members);
    standing->addresses = arena_alloc(arena, DESCRIBED_MEMBERS * sizeof *standing->addresses);
    standing->places = arena_alloc(arena, DESCRIBED_MEMBERS * sizeof *standing->places);
    for (size_t i = 0; i < out->n_members; i++) {
        out->members[i] = takeover_name(members[i].name, members[i].id, arena);
        standing->addresses[i] = takeover_address((const char *const *)members[i].peer_urls, members[i].peer_url_count);
        standing->places[i] = takeover_place_of(&members[i], restored);
    }
    for (size_t i = 0; i < count; i++) {
        out->voters += !members[i].learner;
        if (i < out->n_members && !members[i].learner && members[i].name[0] == '\0') {
            standing->unstarted = standing->addresses[i];
        }
    }
    return out;
}

bool takeover_awaits_majority(const struct takeover_state *state, const struct kv *kv)
{
    size_t count;
    const struct kv_member *members = kv_members(kv, &count);
    for (size_t i = 0; i < count; i++) {
        if (members[i].client_url_count > 0) {
            return false;
        }
    }
    return state->command_ms != 0 && kv_voter_count(kv) != 1;
}

Kedgepb__History *takeover_describe(const struct takeover_state *state, const struct kv *kv, uint64_t member_id,
                                    uint64_t cluster_id, int64_t wall_ms, struct arena *arena)
{
    size_t count = 0;
    const struct kv_member *members = kv != NULL ? kv_members(kv, &count) : NULL;
    Kedgepb__History *out = takeover_describe_members(members, count, state->command_ms != 0, arena);
    Kedgepb__Standing *standing = out->standing;
    out->member_id = member_id;
    standing->cluster_id = cluster_id;
    standing->address = state->address;
    /* A step forward may also be the time for which a virtual machine was paused, so it does not date the command. */
    standing->command_margin_ms = state->set_back_ms < 0 ? -state->set_back_ms : 0;
    const int64_t command_ms = state->command_ms - state->set_back_ms - standing->command_margin_ms;
    const int64_t write_ms = state->write_ms == state->command_ms ? command_ms : state->write_ms;
    standing->has_write_age = state->write_ms != 0;
    standing->write_age_ms = standing->has_write_age ? wall_ms - write_ms : 0;
    standing->has_command_age = state->command_ms != 0 && command_ms <= wall_ms;
    standing->command_age_ms = standing->has_command_age ? wall_ms - command_ms : 0;
    standing->source = state->source;
    standing->replaced = state->replaced;
    if (kv != NULL) {
        const struct kv_member *self = kv_member(kv, member_id);
        standing->learner = self == NULL || self->learner;
        standing->recovered = kv_member_removed(kv, cluster_id);
        out->origin = kv_lineage(kv)->origin;
        out->revision = kv_revision(kv);
        standing->restored_revision = state->command_ms != 0 ? kv_lineage(kv)->fork_revision : 0;
        standing->pending = state->command_ms != 0 && state->write_ms == state->command_ms && count > 0 &&
                            (out->voters == 1 || takeover_awaits_majority(state, kv));
    }
    return out;
}

Kedgepb__Standing__Place takeover_place(const Kedgepb__History *lister, const Kedgepb__History *member)
{
    const Kedgepb__Standing *list = lister->standing;
    for (size_t i = 0; list != NULL && member->standing != NULL && i < list->n_addresses && i < list->n_places; i++) {
        if (list->addresses[i] == member->standing->address) {
            return list->places[i];
        }
    }
    return KEDGEPB__STANDING__PLACE__UNLISTED;
}

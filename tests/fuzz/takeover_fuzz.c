/* What the rules of a restore read: a peer's description or notice, a Raft entry, and the name of the takeover file. */
#include "base/check.h"
#include "base/pb/pb.h"
#include "core/health/diagnosis.h"
#include "core/health/holders.h"
#include "core/takeover.h"
#include "raft/wal/takeover_file.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define NOW_MS INT64_C(1800000000000)

static void decide(const Kedgepb__History *description, unsigned variant, struct arena *arena)
{
    const struct takeover_state state = {.address = 1, .write_ms = NOW_MS - 1000, .command_ms = NOW_MS - 2000};
    Kedgepb__History *own = takeover_describe(&state, NULL, 1, 1, NOW_MS, arena);
    own->id = 1;
    own->standing->pending = (variant & 1) != 0;
    const struct takeover_party peer = {description, NOW_MS - 10, NOW_MS, true, false};
    const struct takeover_verdict verdict =
        takeover_decide(&(struct takeover_facts){.own = takeover_party_of(own, NOW_MS, NOW_MS),
                                                 .running = (variant & 2) != 0,
                                                 .alone = (variant & 4) != 0,
                                                 .peers = &peer,
                                                 .peer_count = 1});
    CHECK(verdict.outcome != TAKEOVER_JOIN || own->standing->pending || description->standing->command_age_ms < 1000);
    CHECK(!takeover_dismisses(description, own, true) || description->standing->recovered);
    CHECK(!takeover_has_no_learner(description, own) || description->standing->has_quorum);
    CHECK(!takeover_has_own_writes(&peer, &(struct takeover_party){.description = own}) || description->id != own->id);
    CHECK(strchr(takeover_explain(&verdict, arena), '\n') == NULL);
}

/* The advice reaches a terminal, whatever the notice says. */
static void remember(const Kedgepb__HolderNotice *notice, struct arena *arena)
{
    static char *urls[] = {"http://a:1", "http://b:1"};
    const struct kv_member members[] = {{.id = 1, .name = "a", .peer_urls = &urls[0], .peer_url_count = 1},
                                        {.id = 2, .name = "b", .peer_urls = &urls[1], .peer_url_count = 1}};
    Kedgepb__History *own = takeover_describe_members(members, 2, false, arena);
    own->id = own->member_id = 1;
    struct holders holders = {0};
    holders_note(&holders, &(struct holders_cluster){own, members, 2, 1}, notice);
    Kedgepb__Vitals vitals = KEDGEPB__VITALS__INIT;
    vitals.id = vitals.leader = 1;
    holders_report(&holders, &vitals, arena);
    const struct diagnosis_member both[] = {{.id = 1, .name = "a", .vitals = &vitals}, {.id = 2, .name = "b"}};
    const struct diagnosis diagnosis = diagnose(arena, both, 2);
    CHECK(vitals.n_holders == 0 || diagnosis.severity == KEDGEPB__SEVERITY__CRITICAL);
    CHECK(strpbrk(diagnosis.sentence, "\n\033") == NULL && strpbrk(diagnosis.next, "\n\033") == NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct takeover_file record;
    const Kedgepb__History *description =
        (const Kedgepb__History *)pb_unpack(&kedgepb__history__descriptor, bytes_of(data, size), &arena, NULL);
    for (unsigned variant = 0; description != NULL && description->standing != NULL && variant < 8; variant++) {
        decide(description, variant, &arena);
    }
    const ProtobufCMessage *notice = pb_unpack(&kedgepb__holder_notice__descriptor, bytes_of(data, size), &arena, NULL);
    if (notice != NULL) {
        remember((const Kedgepb__HolderNotice *)notice, &arena);
    }
    const struct raft_entry entry = {.data = shared_copy(bytes_of(data, size))};
    const bool is_write = takeover_is_client_write(&entry);
    CHECK(size > 0 || !is_write);
    shared_unref(entry.data);
    const char *name = arena_printf(&arena, "%.*s", (int)size, size == 0 ? "" : (const char *)data);
    CHECK(!takeover_file_parse(name, &record) || record.command_ms > 0);
    arena_free(&arena);
    return 0;
}

/* What the rules of a restore read: a peer's description, a Raft entry, and the name of the takeover file. */
#include "base/check.h"
#include "base/pb/pb.h"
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
    const struct takeover_party peer = {description, NOW_MS - 10, NOW_MS, true};
    const struct takeover_verdict verdict =
        takeover_decide(&(struct takeover_facts){.own = {own, NOW_MS, NOW_MS, false},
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

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct takeover_file record;
    const Kedgepb__History *description =
        (const Kedgepb__History *)pb_unpack(&kedgepb__history__descriptor, bytes_of(data, size), &arena, NULL);
    for (unsigned variant = 0; description != NULL && description->standing != NULL && variant < 8; variant++) {
        decide(description, variant, &arena);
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

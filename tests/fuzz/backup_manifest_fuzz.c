/* What stands in a backups' target: notes, names, packed snapshots, pieces of the log. The first byte chooses. A note that was accepted
 * must print and read back to the same; whatever a packed snapshot says of itself, reading it stays inside of it. */
#include "base/check.h"
#include "base/error.h"
#include "raft/wal/wal_excerpt.h"
#include "snapshot/backup/backup_claim.h"
#include "snapshot/backup/backup_plan.h"
#include "snapshot/backup/backup_segment.h"
#include "snapshot/stream/zstd.h"
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_note(struct bytes text)
{
    struct backup_manifest note, again;
    struct buffer printed = {0};
    struct backup_claim claim;
    char *name = mem_printf("%.*s", (int)text.len, (const char *)text.data);
    CHECK(!backup_claim_parse(name, &claim) || strcmp(claim.name, name) == 0);
    free(name);
    if (backup_manifest_parse(text, &note)) {
        CHECK(backup_claim_parse(backup_claim_of(&note).name, &claim) && claim.lineage == note.lineage.id);
        char beside[BACKUP_NAME_BYTES];
        CHECK(backup_manifest_name_of(note.name, beside));
        backup_manifest_revision_at(&note, backup_manifest_since_s(&note), NULL);
        backup_manifest_time_of(&note, 1);
        backup_cut_complete_s(&note, note.time_s);
        backup_manifest_print(&note, &printed);
        CHECK(backup_manifest_parse(buffer_bytes(&printed), &again));
        CHECK(strncmp(again.member, note.member, sizeof note.member - 8) == 0 && /* its end may cut a character */
              again.revision == note.revision && again.hash == note.hash);
    }
    buffer_free(&printed);
}

static void try_packed(struct bytes packed)
{
    struct snapshot_memory memory;
    const char *reason;
    int number = 0;
    snapshot_memory_init(&memory, packed);
    struct zstd_unpacker *unpacker;
    if (zstd_unpacker_open(&memory.source, &unpacker, &reason) != 0) {
        CHECK(reason != NULL);
        return;
    }
    struct snapshot_source *source = zstd_unpacker_source(unpacker);
    uint8_t out[512];
    for (uint64_t at = 0, step = source->size / 16 + 1; at < source->size; at += step) {
        size_t len = source->size - at < sizeof out ? (size_t)(source->size - at) : sizeof out;
        int error = source->read(source, at, out, len, &number);
        CHECK(error == 0 || (error == ERR_IO && zstd_unpacker_corruption(unpacker) != NULL));
    }
    zstd_unpacker_free(unpacker);
}

static int take_entry(void *arg, const struct raft_entry *e)
{
    uint64_t *last = arg;
    CHECK(e->index > *last);
    *last = e->index;
    return 0;
}

static void try_chunk(struct bytes packed, bool plain)
{
    struct backup_content content;
    struct wal_metadata metadata;
    uint64_t last = 0;
    char *reason = NULL;
    struct bytes segment = packed; /* it may be one already */
    if (backup_content_unpack(packed, plain, &content) == NULL) {
        segment = buffer_bytes(&content.segment);
    }
    int error = wal_excerpt_read(segment, &metadata, take_entry, &last, &reason);
    CHECK(error == 0 || (error == ERR_CORRUPT_DATA && reason != NULL));
    free(reason);
    backup_content_free(&content);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    struct bytes rest = bytes_of(data + 1, size - 1);
    struct backup_segment segment;
    char *name = mem_printf("%.*s", (int)rest.len, (const char *)rest.data);
    CHECK(!backup_segment_parse(name, &segment) || (strcmp(segment.name, name) == 0 && !backup_name_is_manifest(name)));
    free(name);
    if (data[0] % 3 == 2) {
        try_chunk(rest, data[0] >= 128);
    } else {
        (data[0] % 3 == 0 ? try_note : try_packed)(rest);
    }
    return 0;
}

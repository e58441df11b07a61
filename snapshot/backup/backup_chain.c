/* Reads a backup's chain of archived WAL segments and checks it for gaps and corruption. */
#include "snapshot/backup/backup_chain.h"

#include "base/error.h"
#include "raft/wal/wal_excerpt.h"
#include "snapshot/backup/backup_proof.h"
#include "snapshot/backup/backup_verify.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* --- the walk ----------------------------------------------------------------------------------------------------- */

struct walk {
    struct backup_chain *chain;
    struct raft_position at; /* the position in the segment, which may overlap what the chain already has */
    uint32_t proof;
    bool other_history, stopped;
};

void backup_chain_start(struct backup_chain *chain, const struct backup_manifest *backup)
{
    chain->at = (struct raft_position){.index = backup->index};
    chain->proof = backup->proof;
}

static bool continues(const struct backup_chain *chain, struct raft_position at, uint32_t proof)
{
    bool other_term = at.term != 0 && chain->at.term != 0 && at.term != chain->at.term;
    return at.index == chain->at.index && !other_term && !backup_proofs_differ(proof, chain->proof);
}

static int walk_entry(void *arg, const struct raft_entry *entry)
{
    struct walk *walk = arg;
    struct backup_chain *chain = walk->chain;
    bool is_new = entry->index > chain->at.index;
    walk->other_history = is_new && (entry->index != walk->at.index + 1 || !continues(chain, walk->at, walk->proof));
    if (walk->other_history) {
        return ERR_CORRUPT_DATA;
    }
    int error = is_new && chain->entry != NULL ? chain->entry(chain, entry) : 0;
    walk->stopped = error != 0;
    walk->at = (struct raft_position){entry->index, entry->term};
    walk->proof = backup_proof_after(walk->proof, entry);
    if (is_new && error == 0) {
        chain->at = walk->at;
        chain->proof = walk->proof;
    }
    return error;
}

static int fail_other_history(struct backup_chain *chain, const struct backup_segment *segment)
{
    snprintf(chain->store->reason, sizeof chain->store->reason,
             "%s does not continue the Raft log up to index %" PRIu64 ": two clusters have written to this lineage",
             segment->name, chain->at.index);
    return ERR_CORRUPT_DATA;
}

static int walk_content(struct backup_chain *chain, const struct backup_segment *segment,
                        const struct backup_content *content)
{
    struct walk walk = {
        .chain = chain, .at = {segment->first - 1, content->before_term}, .proof = segment->proof_before};
    struct wal_metadata metadata;
    char *reason = NULL;
    int error = wal_excerpt_read(buffer_bytes(&content->segment), &metadata, walk_entry, &walk, &reason);
    if (walk.other_history) {
        fail_other_history(chain, segment);
    } else if (!walk.stopped && (error != 0 || walk.at.index != segment->last.index)) {
        snprintf(chain->store->reason, sizeof chain->store->reason, "%s: the file is corrupt: %s", segment->name,
                 reason != NULL ? reason : "its entries do not match its name");
        error = ERR_CORRUPT_DATA;
    }
    free(reason);
    return error;
}

int backup_chain_read(struct backup_chain *chain, const struct backup_segment *segment)
{
    struct backup_content content;
    int error = backup_segment_get(chain->store, segment, chain->keys, &content);
    if (error == 0 && chain->content != NULL) {
        chain->content(chain, &content);
    }
    error = error != 0 ? error : walk_content(chain, segment, &content);
    backup_content_free(&content);
    return error;
}

/* Advances over an encrypted segment without a key, using only the proofs and the CRC in its name. */
static int step_over(struct backup_chain *chain, const struct backup_segment *segment)
{
    if (segment->first == chain->at.index + 1 && backup_proofs_differ(segment->proof_before, chain->proof)) {
        return fail_other_history(chain, segment);
    }
    chain->at = segment->last;
    chain->proof = segment->proof_after;
    return backup_segment_check(chain->store, segment);
}

/* --- verification ------------------------------------------------------------------------------------------------- */

static int verify_snapshot(struct backup_target *target, const struct backup_manifest *backup,
                           const struct age_keys *keys, const atomic_bool *cancel, struct backup_verified *out)
{
    struct backup_found found;
    char sha256[BACKUP_SHA256_TEXT];
    const char *differs = NULL;
    int error;
    if (backup->recipients[0] != '\0' && keys == NULL) {
        out->encrypted++;
        error = backup_verify_stored(target, backup->name, cancel, sha256, out->damage, sizeof out->damage);
        differs = error == 0 && strcmp(sha256, backup->sha256) != 0 ? "SHA-256" : NULL;
    } else {
        error = backup_verify(target, backup->name, keys, cancel, &found, out->damage, sizeof out->damage);
        differs = error != 0 ? NULL : found.hash != backup->hash ? "hash" : found.size != backup->size ? "size" : NULL;
    }
    if (differs != NULL) {
        snprintf(out->damage, sizeof out->damage, "its %s does not match its manifest", differs);
        error = ERR_CORRUPT_DATA;
    }
    out->snapshot_good = error == 0;
    out->snapshot_corrupt = error == ERR_CORRUPT_DATA;
    return error;
}

static int verify_segments(struct backup_chain *chain, const struct backup_lineage *lineage,
                           const struct backup_manifest *backup, const atomic_bool *cancel, struct backup_verified *out)
{
    const struct backup_reach reach = backup_reach(lineage, backup);
    uint64_t until = backup == lineage->backups ? UINT64_MAX : backup[-1].index;
    int error = 0;
    backup_chain_start(chain, backup);
    for (size_t i = 0; i < reach.count && error == 0 && chain->at.index < until; i++) {
        bool opaque = reach.segments[i]->sealed && chain->keys == NULL;
        error = cancel != NULL && atomic_load(cancel) ? ERR_STOPPED
                : opaque                              ? step_over(chain, reach.segments[i])
                                                      : backup_chain_read(chain, reach.segments[i]);
        out->segments += error == 0;
        out->encrypted += opaque;
    }
    return error;
}

int backup_chain_verify(struct backup_store *store, const struct backup_lineage *lineage,
                        const struct backup_manifest *backup, const struct age_keys *keys, const atomic_bool *cancel,
                        struct backup_verified *out)
{
    struct backup_chain chain = {.store = store, .keys = keys};
    const struct backup_reach reach = backup_reach(lineage, backup);
    *out = (struct backup_verified){0};
    int error = verify_snapshot(store->target, backup, keys, cancel, out);
    if (error != 0) {
        snprintf(store->reason, sizeof store->reason, "%s: %s", backup->name, out->damage);
        return error;
    }
    error = verify_segments(&chain, lineage, backup, cancel, out);
    if (error == 0 && reach.missing_first != 0) {
        snprintf(store->reason, sizeof store->reason,
                 "the WAL archive after %s has a gap: entries %" PRIu64 " to %" PRIu64 " are missing", backup->name,
                 reach.missing_first, reach.missing_last);
        error = ERR_CORRUPT_DATA;
    }
    return error;
}

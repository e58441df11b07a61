/* Writes a new backup. The backup counts only after it has been read back and verified. Its manifest is written
 * after it has its final name. */
#include "snapshot/backup/backup_store.h"

#include "base/check.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "snapshot/backup/backup_claim.h"
#include "snapshot/backup/backup_verify.h"
#include "snapshot/stream/zstd.h"
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>

int backup_store_result(struct backup_store *store, int error)
{
    if (error != 0) {
        snprintf(store->reason, sizeof store->reason, "%s", store->target->reason);
    }
    return error;
}

int backup_store_put_manifest(struct backup_store *store, const struct backup_manifest *manifest)
{
    char name[BACKUP_NAME_BYTES];
    struct buffer text = {0};
    CHECK(backup_manifest_name_of(manifest->name, name));
    backup_manifest_print(manifest, &text);
    int error = store->target->ops->put(store->target, name, buffer_bytes(&text));
    buffer_free(&text);
    return backup_store_result(store, error);
}

/* True if the name or its manifest's name exists. A compressed and an uncompressed backup of the same second and
 * revision would share one manifest. */
static bool is_taken(const struct backup_listing *listing, const char *name)
{
    char beside[BACKUP_NAME_BYTES];
    return backup_listing_find(listing, name) != NULL ||
           (backup_manifest_name_of(name, beside) && backup_listing_find(listing, beside) != NULL);
}

static int choose_name(struct backup_writer *writer)
{
    struct backup_target *target = writer->store->target;
    struct backup_listing listing = {0};
    char century[BACKUP_NAME_BYTES], second[BACKUP_NAME_BYTES];
    writer->manifest.names_member = target->overwrites;
    backup_manifest_set_name(&writer->manifest);
    /* Only a backup from this second or a later one can have the name. */
    snprintf(century, sizeof century, "%.*s", (int)strlen("kedge-20"), writer->manifest.name);
    snprintf(second, sizeof second, "%.*s", (int)strlen("kedge-20261123T030000Z"), writer->manifest.name);
    int error = target->ops->list_range(target, &(struct backup_range){century, second}, &listing);
    while (error == 0 && is_taken(&listing, writer->manifest.name)) {
        writer->manifest.time_s++;
        backup_manifest_set_name(&writer->manifest);
    }
    backup_listing_free(&listing);
    return error;
}

/* Compression comes before encryption, because encrypted data does not compress. */
static void begin_wrapping(struct backup_writer *writer)
{
    if (writer->manifest.zstd) {
        writer->packer = zstd_packer_new();
    }
    if (writer->store->recipients.count > 0) {
        writer->sealer = age_sealer_new(&writer->store->recipients, &writer->sealed);
        writer->digest = EVP_MD_CTX_new();
        CHECK(writer->digest != NULL && EVP_DigestInit_ex(writer->digest, EVP_sha256(), NULL) == 1);
    }
}

int backup_writer_begin(struct backup_writer *writer)
{
    struct backup_target *target = writer->store->target;
    memcpy(writer->manifest.recipients, writer->store->recipients.names, sizeof writer->manifest.recipients);
    target->owner.cluster_id = writer->manifest.cluster_id;
    backup_writer_tag(writer->manifest.member_id, writer->manifest.lineage.id, target->owner.tag);
    int error = target->ops->sweep(target);
    error = error != 0 ? error : choose_name(writer);
    error = error != 0 ? error : target->ops->begin(target, writer->manifest.name);
    writer->begun = error == 0;
    if (writer->begun) {
        begin_wrapping(writer);
    }
    return backup_store_result(writer->store, error);
}

static int write_sealed(struct backup_writer *writer, struct bytes part, bool last)
{
    struct backup_target *target = writer->store->target;
    if (writer->sealer == NULL) {
        return backup_store_result(writer->store, target->ops->write(target, part));
    }
    age_sealer_add(writer->sealer, part, &writer->sealed);
    if (last) {
        age_sealer_end(writer->sealer, &writer->sealed);
    }
    struct bytes sealed = buffer_bytes(&writer->sealed);
    CHECK(EVP_DigestUpdate(writer->digest, sealed.data, sealed.len) == 1);
    int error = target->ops->write(target, sealed);
    writer->sealed.len = 0;
    return backup_store_result(writer->store, error);
}

static int write_packed(struct backup_writer *writer, bool last)
{
    if (last) {
        zstd_packer_end(writer->packer, &writer->packed);
    }
    int error = write_sealed(writer, buffer_bytes(&writer->packed), last);
    writer->packed.len = 0;
    return error;
}

int backup_writer_write(struct backup_writer *writer, struct bytes part)
{
    writer->manifest.size += part.len;
    if (writer->packer == NULL) {
        return write_sealed(writer, part, false);
    }
    zstd_packer_add(writer->packer, part, &writer->packed);
    return write_packed(writer, false);
}

static int compare(struct backup_writer *writer, const struct backup_found *found)
{
    struct backup_store *store = writer->store;
    if (found->revision > writer->manifest.revision) { /* a compaction can make it lower */
        snprintf(store->reason, sizeof store->reason, "the written backup has revision %lld, expected %lld",
                 (long long)found->revision, (long long)writer->manifest.revision);
        return ERR_CORRUPT_DATA;
    }
    if (found->size != writer->manifest.size) {
        snprintf(store->reason, sizeof store->reason, "the written backup has %llu bytes, expected %llu",
                 (unsigned long long)found->size, (unsigned long long)writer->manifest.size);
        return ERR_CORRUPT_DATA;
    }
    writer->manifest.hash = found->hash;
    writer->manifest.stored_size = found->stored_size;
    memcpy(writer->manifest.version, found->version, sizeof writer->manifest.version);
    return 0;
}

int backup_writer_finish(struct backup_writer *writer, const atomic_bool *cancel)
{
    struct backup_store *store = writer->store;
    struct backup_target *target = store->target;
    struct backup_found found;
    struct age_keys own = {0};
    int error = writer->packer != NULL ? write_packed(writer, true) : write_sealed(writer, (struct bytes){0}, true);
    error = error != 0 ? error : backup_store_result(writer->store, target->ops->finish(target));
    if (error != 0) {
        return error;
    }
    char why[256] = "";
    if (writer->sealer != NULL) {
        age_sealer_keys(writer->sealer, &own);
        backup_sha256_text(writer->digest, writer->manifest.sha256);
    }
    error = backup_verify(target, NULL, &own, cancel, &found, why, sizeof why);
    OPENSSL_cleanse(&own, sizeof own);
    if (error != 0) {
        snprintf(store->reason, sizeof store->reason, "the written backup cannot be restored: %s", why);
        return error;
    }
    return compare(writer, &found);
}

static void clear(struct backup_writer *writer)
{
    zstd_packer_free(writer->packer);
    age_sealer_free(writer->sealer);
    EVP_MD_CTX_free(writer->digest);
    buffer_free(&writer->packed);
    buffer_free(&writer->sealed);
    writer->packer = NULL;
    writer->sealer = NULL;
    writer->digest = NULL;
    writer->begun = false;
}

/* Another program may have taken the name meanwhile, and a claim must never cover its file. */
static int put_claim(struct backup_store *store, const struct backup_claim *claim)
{
    struct backup_target *target = store->target;
    struct snapshot_source *source;
    int error = target->ops->open(target, claim->snapshot, &source);
    if (error == 0) {
        target->ops->close(target, source);
        snprintf(store->reason, sizeof store->reason, "another writer has created %s", claim->snapshot);
        return ERR_IO;
    }
    if (error == ERR_ABSENT) {
        error = target->ops->put(target, claim->name, bytes_str(""));
    }
    return backup_store_result(store, error);
}

int backup_writer_commit(struct backup_writer *writer)
{
    struct backup_target *target = writer->store->target;
    CHECK(writer->begun);
    const struct backup_claim claim = backup_claim_of(&writer->manifest);
    const bool claims = !writer->manifest.names_member;
    int error = claims ? put_claim(writer->store, &claim) : 0;
    if (error != 0) {
        return error;
    }
    error = backup_store_result(writer->store, target->ops->commit(target));
    const bool is_named = error == 0;
    if (is_named) {
        FAILPOINT(backupBeforeNote);
        error = backup_store_put_manifest(writer->store, &writer->manifest);
    }
    if (claims && (error == 0 || !is_named)) {
        (void)target->ops->remove(target, claim.name); /* retention removes a claim that stays */
    }
    if (error == 0) {
        clear(writer);
    }
    return error;
}

void backup_writer_abort(struct backup_writer *writer)
{
    struct backup_target *target = writer->store->target;
    if (writer->begun) {
        target->ops->abort(target);
    }
    clear(writer);
}

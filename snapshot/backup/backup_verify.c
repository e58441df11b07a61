/* Verifies a backup with a trial restore. */
#include "snapshot/backup/backup_verify.h"

#include "base/check.h"
#include "base/error.h"
#include "snapshot/restore/restore.h"
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>

#define STEP_ROWS 10000
#define CHUNK_BYTES ((size_t)256 << 10)

static bool is_cancelled(const atomic_bool *cancel)
{
    return cancel != NULL && atomic_load(cancel);
}

static int read_through(struct snapshot_source *source, const struct age_keys *keys, const atomic_bool *cancel,
                        struct backup_found *out, char *reason, size_t reason_size)
{
    const struct snapshot_restore_config config = {
        .file = "the snapshot", .source = source, .keys = keys, .disable_auth = true, .no_keys = true, .dry_run = true};
    struct snapshot_restore *restore = snapshot_restore_new(&config);
    int progress = SNAPSHOT_MORE;
    while (progress == SNAPSHOT_MORE) {
        progress = is_cancelled(cancel) ? ERR_STOPPED : snapshot_restore_step(restore, STEP_ROWS);
    }
    if (progress == SNAPSHOT_DONE) {
        const struct snapshot_status *status = &snapshot_restore_result(restore)->status;
        uint64_t ignored;
        out->hash = status->hash;
        out->revision = status->revision;
        snapshot_restore_progress(restore, &ignored, &out->size);
        memcpy(out->version, status->version, sizeof out->version);
    } else {
        snprintf(reason, reason_size, "%s",
                 progress == ERR_STOPPED ? "the operation was canceled" : snapshot_restore_reason(restore));
    }
    snapshot_restore_free(restore);
    return progress;
}

static int open_stored(struct backup_target *target, const char *name, struct snapshot_source **out, char *reason,
                       size_t reason_size)
{
    int error = target->ops->open(target, name, out);
    if (error != 0) {
        snprintf(reason, reason_size, "%s", target->reason);
    }
    return error;
}

int backup_verify(struct backup_target *target, const char *name, const struct age_keys *keys,
                  const atomic_bool *cancel, struct backup_found *out, char *reason, size_t reason_size)
{
    struct snapshot_source *source;
    *out = (struct backup_found){0};
    int error = open_stored(target, name, &source, reason, reason_size);
    if (error != 0) {
        return error;
    }
    out->stored_size = source->size;
    error = read_through(source, keys, cancel, out, reason, reason_size);
    target->ops->close(target, source);
    return error;
}

static int digest(struct snapshot_source *source, const atomic_bool *cancel, EVP_MD_CTX *context, int *number)
{
    uint8_t *chunk = mem_alloc(CHUNK_BYTES);
    int error = 0;
    for (uint64_t at = 0; at < source->size && error == 0;) {
        size_t len = source->size - at < CHUNK_BYTES ? (size_t)(source->size - at) : CHUNK_BYTES;
        error = is_cancelled(cancel) ? ERR_STOPPED : source->read(source, at, chunk, len, number);
        if (error == 0) {
            CHECK(EVP_DigestUpdate(context, chunk, len) == 1);
        }
        at += len;
    }
    free(chunk);
    return error;
}

void backup_sha256_text(EVP_MD_CTX *context, char out[BACKUP_SHA256_TEXT])
{
    uint8_t sum[EVP_MAX_MD_SIZE];
    unsigned len;
    CHECK(EVP_DigestFinal_ex(context, sum, &len) == 1 && 2 * len + 1 == BACKUP_SHA256_TEXT);
    for (unsigned i = 0; i < len; i++) {
        snprintf(out + 2 * (size_t)i, 3, "%02x", sum[i]);
    }
}

int backup_verify_stored(struct backup_target *target, const char *name, const atomic_bool *cancel,
                         char sha256[BACKUP_SHA256_TEXT], char *reason, size_t reason_size)
{
    struct snapshot_source *source;
    int number = 0, error = open_stored(target, name, &source, reason, reason_size);
    if (error != 0) {
        return error;
    }
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    CHECK(context != NULL && EVP_DigestInit_ex(context, EVP_sha256(), NULL) == 1);
    error = digest(source, cancel, context, &number);
    if (error != 0) {
        snprintf(reason, reason_size, "%s", error == ERR_STOPPED ? "the operation was canceled" : strerror(number));
    }
    backup_sha256_text(context, sha256);
    EVP_MD_CTX_free(context);
    target->ops->close(target, source);
    return error;
}

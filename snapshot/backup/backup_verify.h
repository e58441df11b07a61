/* Verifies a backup with a trial restore, whether or not it is compressed or encrypted. Any thread; blocks. See
 * snapshot/backup/backup_store.h. */
#ifndef SNAPSHOT_BACKUP_BACKUP_VERIFY_H
#define SNAPSHOT_BACKUP_BACKUP_VERIFY_H

#include "snapshot/backup/backup_target.h"
#include "snapshot/stream/age.h"
#include <openssl/evp.h>
#include <stdatomic.h>

enum { BACKUP_SHA256_TEXT = 65 };

struct backup_found {
    uint32_t hash;
    int64_t revision;
    uint64_t size, stored_size; /* of the snapshot, and of the stored file */
    char version[32];
};

/* name: a file of the target, or NULL for the one being written. keys: for an encrypted file. Returns 0,
 * ERR_CORRUPT_DATA, ERR_STOPPED (canceled) or the target's error, with the message in `reason`. */
int backup_verify(struct backup_target *target, const char *name, const struct age_keys *keys,
                  const atomic_bool *cancel, struct backup_found *out, char *reason, size_t reason_size);

/* For an encrypted backup without its key: computes the SHA-256 of the stored bytes, in hexadecimal. Errors as
 * above. */
int backup_verify_stored(struct backup_target *target, const char *name, const atomic_bool *cancel,
                         char sha256[BACKUP_SHA256_TEXT], char *reason, size_t reason_size);
/* Finishes a SHA-256 digest and prints it in hexadecimal. */
void backup_sha256_text(EVP_MD_CTX *context, char out[BACKUP_SHA256_TEXT]);

#endif

/* A backup destination together with the settings for writing to it, and the writing of a new backup.
 * backup_catalog.h says what a destination holds.
 *
 * One thread at a time; everything here may block for as long as the target does. Functions return 0 or an error, and
 * then `reason` says what is wrong. */
#ifndef SNAPSHOT_BACKUP_BACKUP_STORE_H
#define SNAPSHOT_BACKUP_BACKUP_STORE_H

#include "snapshot/backup/backup_manifest.h"
#include "snapshot/backup/backup_target.h"
#include "snapshot/stream/age.h"
#include <openssl/evp.h>
#include <stdatomic.h>

enum { BACKUP_REASON_BYTES = 768 };

struct backup_store {
    struct backup_target *target;     /* where the files are stored */
    struct age_recipients recipients; /* new files are encrypted to these; none = they are not encrypted */
    struct backup_cache *cache;       /* a member's (backup_cache.h); NULL = nothing is remembered */
    char reason[BACKUP_REASON_BYTES];
};

/* Returns the result of a call to the target, and takes over the target's reason if the call failed. */
int backup_store_result(struct backup_store *store, int error);
int backup_store_put_manifest(struct backup_store *store, const struct backup_manifest *manifest);

/* --- writing a backup: begin, write …, finish, commit; or abort at any time --------------------------------------- */
struct backup_writer {
    struct backup_store *store;      /* set by the caller */
    struct backup_manifest manifest; /* the caller sets time_s, slot_s, revision, version, zstd and the member */

    /* private */
    struct zstd_packer *packer;
    struct age_sealer *sealer;
    struct buffer packed, sealed;
    EVP_MD_CTX *digest; /* the SHA-256 of the stored bytes, for an encrypted backup */
    bool begun;
};

/* Starts the file. If its name is taken, the time in the name is advanced until it is free. */
int backup_writer_begin(struct backup_writer *writer);
int backup_writer_write(struct backup_writer *writer, struct bytes part);
/* Makes the data durable, then reads it back with a dry restore and compares it with what was written. */
int backup_writer_finish(struct backup_writer *writer, const atomic_bool *cancel);
/* Gives the backup its final name and writes its manifest. */
int backup_writer_commit(struct backup_writer *writer);
void backup_writer_abort(struct backup_writer *writer); /* no effect after commit */

#endif

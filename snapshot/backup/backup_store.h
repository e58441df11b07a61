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
    struct backup_target *target;     /* the store's */
    struct age_recipients recipients; /* new files are encrypted to these; none = they are not encrypted */
    char reason[BACKUP_REASON_BYTES];
};

/* Returns the result of a call to the target, and takes over the target's reason if the call failed. */
int backup_store_result(struct backup_store *store, int error);
int backup_store_put_manifest(struct backup_store *store, const struct backup_manifest *manifest);

/* --- a new one: begin, write …, finish, commit; or abort at any time ---------------------------------------------- */
struct backup_writer {
    struct backup_store *store;      /* set by the caller, with these: */
    struct backup_manifest manifest; /* time_s, slot_s, revision, version, zstd, member… */

    /* private */
    struct zstd_packer *packer;
    struct age_sealer *sealer;
    struct buffer packed, sealed;
    EVP_MD_CTX *digest; /* of what is stored, if it is encrypted */
    bool begun;
};

/* A name that is taken already gets another second. */
int backup_writer_begin(struct backup_writer *writer);
int backup_writer_write(struct backup_writer *writer, struct bytes part);
/* All is durable, was read back by a dry restore, and is what was written. */
int backup_writer_finish(struct backup_writer *writer, const atomic_bool *cancel);
/* Gives the backup its final name and writes its manifest. */
int backup_writer_commit(struct backup_writer *writer);
void backup_writer_abort(struct backup_writer *writer); /* no effect after commit */

#endif

/* Public-key encryption of backups in the age format (c2sp.org/age, version 1), so `age -d` can decrypt them. The
 * header holds a random file key, encrypted for each recipient. The data follows in authenticated chunks of 64 KiB.
 * Each chunk can be decrypted on its own, and any modification, omission, reordering or truncation is detected.
 *
 * The writer keeps the file key while it reads the file back for verification. Every other reader needs a
 * recipient's identity.
 *
 * Recipients are X25519 public keys (age1…), and identities are their private keys (AGE-SECRET-KEY-1…), as generated
 * by age-keygen. */
#ifndef SNAPSHOT_STREAM_AGE_H
#define SNAPSHOT_STREAM_AGE_H

#include "base/arena.h"
#include "snapshot/stream/source.h"

enum {
    AGE_KEY_BYTES = 32,
    AGE_FILE_KEY_BYTES = 16,
    AGE_RECIPIENTS = 14,  /* limit per file */
    AGE_IDENTITIES = 64,  /* limit on the identities that are tried */
    AGE_SHORT_BYTES = 16, /* the length of an abbreviated recipient */
    AGE_NAMES_BYTES = 256,
    AGE_REASON_BYTES = 160,
};

/* --- keys --------------------------------------------------------------------------------------------------------- */

struct age_recipients {
    uint8_t keys[AGE_RECIPIENTS][AGE_KEY_BYTES];
    size_t count;
    char names[AGE_NAMES_BYTES]; /* abbreviated: "age1ql3z7hjy54pw,age1…" */
};

/* The keys that may decrypt a file: identities, or its file key. A zeroed struct has none. */
struct age_keys {
    uint8_t secrets[AGE_IDENTITIES][AGE_KEY_BYTES];
    size_t count;
    bool has_file_key;
    uint8_t file_key[AGE_FILE_KEY_BYTES];
};

/* NULL, or why OpenSSL cannot do age's cryptography. The parsers below then fail with that text. */
const char *age_unavailable(void);
/* A new key pair, as age-keygen prints it. Both strings are in the arena. */
void age_key_generate(struct arena *arena, const char **identity, const char **recipient);
/* The public key of an identity, in the arena. */
const char *age_recipient_of(struct arena *arena, const uint8_t secret[AGE_KEY_BYTES]);
/* Parses "age1…,age1…". Returns NULL, or an error text in the arena. */
const char *age_recipients_parse(struct arena *arena, const char *text, struct age_recipients *out);
/* Parses an identity file: one key per line, skipping empty lines and # comments. Returns NULL or an error text, which
 * never quotes the file. */
const char *age_identities_parse(struct arena *arena, struct bytes text, struct age_keys *out);

/* --- encryption --------------------------------------------------------------------------------------------------- */

struct age_sealer;
/* These functions append their output to `out`. */
struct age_sealer *age_sealer_new(const struct age_recipients *recipients, struct buffer *out);
void age_sealer_add(struct age_sealer *sealer, struct bytes part, struct buffer *out);
void age_sealer_end(struct age_sealer *sealer, struct buffer *out);
void age_sealer_keys(const struct age_sealer *sealer, struct age_keys *out); /* returns the file key */
void age_sealer_free(struct age_sealer *sealer);                             /* NULL is allowed */

/* --- decryption: a source that wraps the encrypted source, which must outlive it ---------------------------------- */

/* Detects an age file by its first bytes. Returns as snapshot_source_starts_with. */
int age_is_sealed(struct snapshot_source *source, int *error_number);

struct age_opener;
/* 0; ERR_CORRUPT_DATA if none of `keys` decrypts the file or it is corrupt; or the source's error. An error sets the
 * reason. The last chunk is decrypted immediately, to detect truncation. */
int age_opener_open(struct snapshot_source *sealed, const struct age_keys *keys, struct age_opener **out,
                    char reason[AGE_REASON_BYTES]);
struct snapshot_source *age_opener_source(struct age_opener *opener);
/* After a failed read: "offset N: …" for a corrupt chunk, or "" for an I/O error. */
const char *age_opener_corruption(const struct age_opener *opener);
void age_opener_free(struct age_opener *opener); /* NULL is allowed */

#endif

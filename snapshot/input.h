/* Reads a snapshot or database file in any supported format, which is detected from its first page:
 *
 *   SNAPSHOT_INPUT_BACKUP  a snapshot as written by snapshot save and etcd: bbolt with a trailing SHA-256
 *   SNAPSHOT_INPUT_BBOLT   bbolt without a checksum: etcd's `db`, or a Raft snapshot sent between members
 *   SNAPSHOT_INPUT_LMDB    the `db` of a stopped kedge member, or a copy; each record has a checksum
 *
 * The first two may be compressed and encrypted, as the server's backups are (snapshot/stream/wrapping.h).
 *
 * Every format yields etcd's buckets in name order, each with its records in key order. Everything is validated
 * before use (snapshot/bbolt/reader.h, kv/backend/lmdb/lmdb_check.h), and the file is never modified. A kedge
 * database is read under a shared lock, and is refused if a member has it open. A remote file is downloaded first
 * (snapshot/fetch.h).
 *
 * Any thread, one at a time. */
#ifndef SNAPSHOT_INPUT_H
#define SNAPSHOT_INPUT_H

#include "snapshot/bbolt/reader.h"
#include "snapshot/stream/age.h"

enum snapshot_input_kind { SNAPSHOT_INPUT_BACKUP, SNAPSHOT_INPUT_BBOLT, SNAPSHOT_INPUT_LMDB };

struct snapshot_input;

/* Returns 0; ERR_ABSENT or ERR_IO (see snapshot_input_errno); ERR_LOCKED; ERR_CORRUPT_DATA or ERR_INVALID for a
 * corrupt kedge database. *out is always set, so that the reason is available. source (may be NULL): bbolt data to
 * read instead of the file, whose path is then only a name; it must outlive the input. keys (may be NULL): for an
 * encrypted file; used only during this call. verify: check the SHA-256 if there is one. */
int snapshot_input_open(const char *path, struct snapshot_source *source, const struct age_keys *keys, bool verify,
                        struct snapshot_input **out);
void snapshot_input_close(struct snapshot_input *input); /* NULL is allowed */
/* Closes a kedge database after the last step, so that it can be opened for writing. snapshot_input_bytes is no longer
 * available then. */
void snapshot_input_unlock(struct snapshot_input *input);

/* Memory-maps the file (snapshot_file_map). For the tools only; call it before the first step. */
void snapshot_input_map(struct snapshot_input *input);

/* As snapshot_reader_step. */
int snapshot_input_step(struct snapshot_input *input, struct snapshot_visitor *visitor, size_t rows);

/* "FILE: offset N: what is wrong" after an error of the input, as opposed to the visitor; otherwise "". */
const char *snapshot_input_reason(const struct snapshot_input *input);
int snapshot_input_errno(const struct snapshot_input *input); /* errno of a failed open; 0 = none */
/* etcd's message, without file name and offset, if the trailing SHA-256 is wrong. Otherwise NULL. */
const char *snapshot_input_checksum_mismatch(const struct snapshot_input *input);
/* The file is not a database in any known format (etcd's "invalid database"). */
bool snapshot_input_is_no_database(const struct snapshot_input *input);

/* Detects an LMDB file by its first two pages, one of which may be corrupt. */
bool snapshot_input_is_lmdb(struct snapshot_source *source);
bool snapshot_input_file_is_lmdb(const char *path); /* false if it cannot be read */

enum snapshot_input_kind snapshot_input_kind(const struct snapshot_input *input);
/* The member that a kedge database belongs to; 0 for other formats. */
uint64_t snapshot_input_member_id(const struct snapshot_input *input);
/* The size of the pages in use. Valid after the first successful step. */
uint64_t snapshot_input_bytes(const struct snapshot_input *input);
/* Bytes of the file read so far, and in total. */
void snapshot_input_progress(const struct snapshot_input *input, uint64_t *done, uint64_t *all);

const char *snapshot_input_kind_text(enum snapshot_input_kind kind); /* "a snapshot file", … */
/* The path for messages, without a URL's secrets. Valid until the input is closed. */
const char *snapshot_input_name(const struct snapshot_input *input);

#endif

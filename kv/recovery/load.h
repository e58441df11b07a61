/* Loads the records of table `key` into the index. For kv/recovery/open.c and kv/recovery/load.c only; other code
 * uses kv_rows_new, kv_rows_add and kv_rows_free (kv/kv.h). */
#ifndef KV_RECOVERY_LOAD_H
#define KV_RECOVERY_LOAD_H

#include "kv/kv.h"

#include "kv/recovery/index_cache_load.h"

/* Decodes a record into *fields and *change. Returns NULL, or why the record is invalid. Any thread. */
const char *load_validate(struct bytes key, struct bytes value, struct row_fields *fields, struct index_change *change);

/* Why a record was invalid, as a static string; NULL if all were valid. */
const char *load_wrong(const struct kv_rows *rows);
uint64_t load_count(const struct kv_rows *rows);
int64_t load_last_main(const struct kv_rows *rows); /* main revision of the last record */

struct index_digest load_digest(const struct kv_rows *rows); /* of the records, or of the cache that replaces them */

/* Call it after the last record. Brings the index cache up to date, and returns true if it then matches the records, or
 * the stored digest if no records were added. finished: as in kv/recovery/index_cache_load.h. index: the backend's
 * consistent index. load_cache then returns the cache, whose index load_index takes. */
bool load_from_cache(struct kv_rows *rows, struct backend_read *read, int64_t finished, uint64_t index);
const struct index_cache *load_cache(const struct kv_rows *rows); /* NULL if no cache is used */
/* The interrupted compaction that resumes on the cached index; NULL = none. */
struct interrupted_compaction *load_begun(struct kv_rows *rows);
/* After load_from_cache has failed: true if the records were only counted, so that all must be added again. */
bool load_again(struct kv_rows *rows);
/* Returns the finished index, which the caller owns. Call it once. */
struct index *load_index(struct kv_rows *rows);
/* After load_index, once the leases are loaded: attaches the live keys to their leases. */
void load_attach(const struct kv_rows *rows, struct lease_table *leases);

#endif

/* Loads the records of table `key` into the index. For kv/recovery/open.c and kv/recovery/load.c only; other code
 * uses kv_rows_new, kv_rows_add and kv_rows_free (kv/kv.h). */
#ifndef KV_RECOVERY_LOAD_H
#define KV_RECOVERY_LOAD_H

#include "kv/kv.h"

#include "kv/recovery/index_cache_load.h"

/* What is wrong with a row; NULL = nothing, and it is this change of fields->key. Any thread. */
const char *load_validate(struct bytes key, struct bytes value, struct row_fields *fields, struct index_change *change);

/* What was wrong with a row, a constant text; NULL = nothing. */
const char *load_wrong(const struct kv_rows *rows);
uint64_t load_count(const struct kv_rows *rows);
int64_t load_last_main(const struct kv_rows *rows); /* main revision of the last row */

struct index_digest
load_digest(const struct kv_rows *rows); /* of the rows, or of the image that is used in their place */

/* After the last row. Is there an index that an earlier life left, and, brought up to this read, is it what the rows
 * make? If none was given, the store's own tally of them tells. finished: as in kv/recovery/index_cache_load.h; index: the last entry that the
 * store has. Then load_cache has it, without the index once load_index was called. */
bool load_from_cache(struct kv_rows *rows, struct backend_read *read, int64_t finished, uint64_t index);
const struct index_cache *load_cache(const struct kv_rows *rows); /* NULL: there is none */
/* A compaction that goes on where it was, with that index; NULL = none. */
struct interrupted_compaction *load_begun(struct kv_rows *rows);
/* Then: were they only counted, and have all to be given once more? */
bool load_again(struct kv_rows *rows);
/* Then: the index, the caller's. Once. */
struct index *load_index(struct kv_rows *rows);
/* Behind it, with the leases loaded: the live keys that name one are attached to it. */
void load_attach(const struct kv_rows *rows, struct lease_table *leases);

#endif

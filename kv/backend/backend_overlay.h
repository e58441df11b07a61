/* Uncommitted changes, laid over a view of the backend. With them a member whose disk is full still has a view of
 * everything that it has applied. kv/backend/backend.c sends the reads of such a view here.
 *
 * One thread builds an overlay. After backend_view_overlay it belongs to the view and never changes. */
#ifndef KV_BACKEND_BACKEND_OVERLAY_H
#define KV_BACKEND_BACKEND_OVERLAY_H

#include "kv/backend/backend.h"

struct backend_overlay *backend_overlay_new(void);
/* Copies the batch, including its log position. Add batches in the order in which they would be committed. */
void backend_overlay_add(struct backend_overlay *overlay, const struct backend_batch *batch);
void backend_overlay_free(struct backend_overlay *overlay); /* NULL is allowed */

/* From now on the view reads as if the batches had been committed, and closing it frees the overlay. The view may already
 * contain the first of the batches, but nothing that came after the last. */
void backend_view_overlay(struct backend_read *view, struct backend_overlay *overlay);

/* --- for kv/backend/backend.c ------------------------------------------------------------------------------------- */

typedef bool backend_visit(void *arg, struct bytes key, struct bytes value);
typedef int backend_scanner(struct backend_read *r, enum backend_table table, struct bytes from, backend_visit *visit,
                            void *arg);
typedef int backend_getter(struct backend_read *r, enum backend_table table, struct bytes key, struct bytes *value);

/* Each of these reads the underlying records with the function that it is given. */
int backend_overlay_get(struct backend_read *r, backend_getter *get, enum backend_table table, struct bytes key,
                        struct bytes *value);
int backend_overlay_scan(struct backend_read *r, backend_scanner *scan, enum backend_table table, struct bytes from,
                         backend_visit *visit, void *arg);
/* `stored` is the number of records under the overlay. Looks up every changed record of the table. */
uint64_t backend_overlay_count(struct backend_read *r, backend_getter *get, enum backend_table table, uint64_t stored);

#endif

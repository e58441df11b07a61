/* Reports memory faults in a mapped backend file. An unreadable page or a truncated file raises SIGBUS; a corrupt
 * page number that points outside the map raises SIGSEGV. In both cases the member exits with a JSON log line that
 * names the file and, if known, the offset (architecture.md, law 6), because an LMDB operation cannot be unwound.
 *
 * Faults that have nothing to do with a registered map go to the handler that was there before. */
#ifndef KV_BACKEND_LMDB_LMDB_GUARD_H
#define KV_BACKEND_LMDB_LMDB_GUARD_H

#include <stddef.h>

struct lmdb_guard;

/* From now on a fault in [map, map + len) is reported with this file's name. Installs the signal handlers the first
 * time. NULL when there is no room (64 maps at a time): the map is then not guarded. The name is copied, cut at 4,095
 * bytes. */
struct lmdb_guard *lmdb_guard_add(const char *path, const void *map, size_t len);
void lmdb_guard_remove(struct lmdb_guard *guard); /* NULL is allowed */

/* `restart` is called in the signal handler after a fault that shows corruption has been reported. If it returns, the
 * process exits. */
void lmdb_guard_on_corruption(void (*restart)(void));

/* Between these two, a SIGSEGV of this thread anywhere is put down to this file. Nests one deep: enter returns what
 * leave puts back. A store to a thread's own variable: cheap enough for each read. */
struct lmdb_guard *lmdb_guard_enter(struct lmdb_guard *guard);
void lmdb_guard_leave(struct lmdb_guard *before);

#endif

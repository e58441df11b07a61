/* Reports memory faults in a mapped backend file. An unreadable page or a truncated file raises SIGBUS; a corrupt
 * page number that points outside the map raises SIGSEGV. In both cases the member exits with a JSON log line that
 * names the file and, if known, the offset (architecture.md, law 6), because an LMDB operation cannot be unwound.
 *
 * Faults that have nothing to do with a registered map go to the handler that was there before. */
#ifndef KV_BACKEND_LMDB_LMDB_GUARD_H
#define KV_BACKEND_LMDB_LMDB_GUARD_H

#include <stddef.h>

struct lmdb_guard;

/* From now on, a fault in [map, map + len) is reported with this path, which is copied and cut at 4,095 bytes. The
 * first call installs the signal handlers. Returns NULL if 64 maps are already registered; the map is then not
 * guarded. */
struct lmdb_guard *lmdb_guard_add(const char *path, const void *map, size_t len);
void lmdb_guard_remove(struct lmdb_guard *guard); /* NULL is allowed */

/* `restart` is called in the signal handler after a fault that shows corruption has been reported. If it returns, the
 * process exits. */
void lmdb_guard_on_corruption(void (*restart)(void));

/* Between enter and leave, any SIGSEGV on this thread is attributed to this file. Pass the result of enter to leave.
 * Each only sets a thread-local variable, which is cheap enough for every read. */
struct lmdb_guard *lmdb_guard_enter(struct lmdb_guard *guard);
void lmdb_guard_leave(struct lmdb_guard *before);

#endif

/* Reads from a large backend that is open but not yet verified. Nothing is written to the file until verification ends, so the
 * branch pages that were checked at start-up stay valid. LMDB trusts every page, so records are read through a checked cursor. */
#include "base/error.h"
#include "kv/backend/lmdb/backend_lmdb_impl.h"
#include "kv/backend/lmdb/lmdb_checked_cursor.h"

/* More than the core reads in a slice. A longer scan is updating the index cache at startup, so it uses readahead. */
#define LONG_SCAN_BYTES ((size_t)4 << 20)

static struct lmdb_checked_cursor cursor_of(const struct lmdb *l, struct lmdb_check *out)
{
    return (struct lmdb_checked_cursor){
        .contents = bytes_of(l->map, l->left_bytes), .page_bytes = l->page_bytes, .table = l->left, .out = out};
}

/* Reports ERR_CORRUPT_DATA as a fault of the backend. Returns any error unchanged. */
static int report_corruption(struct lmdb *l, const struct lmdb_check *check, int error)
{
    return error == ERR_CORRUPT_DATA ? lmdb_damage(l, l->map + check->offset, check->reason) : error;
}

static int row_of(struct lmdb *l, struct lmdb_checked_cursor *cursor, struct bytes *key, struct bytes *value)
{
    struct bytes stored;
    int error = report_corruption(l, cursor->out, lmdb_checked_cursor_row(cursor, key, &stored));
    return error != 0 ? error : lmdb_row_at(l, BACKEND_KEY, lmdb_val(*key), lmdb_val(stored), false, value);
}

int lmdb_lazy_verify_get(struct lmdb *l, struct bytes key, struct bytes *value)
{
    struct lmdb_check check;
    struct lmdb_checked_cursor cursor = cursor_of(l, &check);
    struct lmdb_guard *before = lmdb_guard_enter(l->guard);
    struct bytes found = {0};
    int error = report_corruption(l, &check, lmdb_checked_cursor_seek(&cursor, key));
    error = error != 0 ? error : row_of(l, &cursor, &found, value);
    lmdb_guard_leave(before);
    return error == 0 && !bytes_equal(found, key) ? ERR_ABSENT : error;
}

int lmdb_lazy_verify_scan(struct lmdb *l, struct bytes from,
                          bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg)
{
    struct lmdb_check check;
    struct lmdb_checked_cursor cursor = cursor_of(l, &check);
    struct lmdb_guard *before = lmdb_guard_enter(l->guard);
    struct bytes key, value;
    struct lmdb_ahead ahead = {0};
    size_t bytes = 0;
    int error = report_corruption(l, &check, lmdb_checked_cursor_seek(&cursor, from));
    while (error == 0 && (error = row_of(l, &cursor, &key, &value)) == 0 && visit(arg, key, value)) {
        bytes += value.len;
        if (bytes > LONG_SCAN_BYTES) {
            lmdb_ahead_begin(l, &ahead, false);
            lmdb_ahead_touch(l, &ahead, (size_t)(value.data - l->map));
        }
        error = report_corruption(l, &check, lmdb_checked_cursor_next(&cursor));
    }
    lmdb_ahead_end(&ahead);
    lmdb_guard_leave(before);
    return error == ERR_ABSENT ? 0 : error;
}

/* --- completing the verification ---------------------------------------------------------------------------------- */

bool backend_lmdb_is_checked(const struct backend *b)
{
    return !atomic_load(&((const struct lmdb *)b)->unchecked);
}

static int check_rest(struct lmdb *l, const struct backend_rows *rows, const atomic_bool *give_up,
                      struct lmdb_check *check)
{
    const struct backend_lmdb_config config = {
        .path = l->path, .beside_others = true, .rows = rows, .give_up = give_up};
    if (!atomic_load(&l->unchecked)) {
        return 0;
    }
    int error = lmdb_check_file(l->lock_fd, &config, check);
    if (error == 0) {
        l->record_bytes = check->record_bytes;
        l->records_counted = true;
        (void)lmdb_measure(l); /* without a free reader slot, the estimate stays until the next commit */
        atomic_store(&l->unchecked, false);
    }
    return error;
}

int backend_lmdb_check(struct backend *b, const struct backend_rows *rows, const atomic_bool *give_up, char **reason)
{
    struct lmdb *l = (struct lmdb *)b;
    struct lmdb_check check;
    if (reason != NULL) {
        *reason = NULL;
    }
    int error = check_rest(l, rows, give_up, &check);
    return error == 0 || error == ERR_STOPPED ? error
                                              : lmdb_refuse(reason, error, "%s: offset %llu: %s", l->path,
                                                            (unsigned long long)check.offset, check.reason);
}

static int finish_verification(struct lmdb *l, const struct backend_rows *rows)
{
    struct lmdb_check check;
    int error = check_rest(l, rows, NULL, &check);
    l->failed |= error != 0;
    if (error != 0 && error != ERR_IO) {
        lmdb_damage(l, l->map + check.offset, check.reason);
    }
    return error;
}

int lmdb_lazy_verify_settle(struct lmdb *l)
{
    return finish_verification(l, NULL);
}

int lmdb_lazy_verify_check(struct backend *b, const struct backend_rows *rows)
{
    return backend_lmdb_is_checked(b) ? ERR_ABSENT : finish_verification((struct lmdb *)b, rows);
}

/* The bbolt reader's buffered I/O and its walk over the top-level buckets. */
#include "snapshot/bbolt/reader.h"

#include "base/check.h"
#include "base/error.h"
#include "snapshot/bbolt/reader_impl.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

/* A smaller file's checksum is not worth a thread. */
enum { LARGE = 16 << 20 };

struct snapshot_reader *snapshot_reader_new(struct snapshot_source *source, bool verify)
{
    struct snapshot_reader *r = mem_zalloc(sizeof *r);
    r->source = source;
    r->verify = verify;
    r->root.keeps = true;
    return r;
}

void snapshot_reader_verify_in_parallel(struct snapshot_reader *r, bool shared)
{
    r->in_parallel = true;
    r->shared = shared;
}

void snapshot_reader_free(struct snapshot_reader *r)
{
    if (r == NULL) {
        return;
    }
    snapshot_checksum_abandon(r->checksum);
    EVP_MD_CTX_free(r->digest);
    reader_tree_close(&r->root);
    reader_tree_close(&r->bucket);
    buffer_free(&r->window);
    free(r->reached);
    free(r->freed);
    free(r);
}

int reader_refuse(struct snapshot_reader *r, uint64_t offset, const char *format, ...)
{
    va_list args;
    int n = snprintf(r->reason, sizeof r->reason, "offset %" PRIu64 ": ", offset);
    va_start(args, format);
    vsnprintf(r->reason + n, sizeof r->reason - (size_t)n, format, args);
    va_end(args);
    return ERR_CORRUPT_DATA;
}

/* The read-ahead doubles while reads are sequential, and starts small after a jump. Branch pages lie between the
 * leaves, and each jump to one and back would otherwise read a whole window. */
static size_t next_window(const struct snapshot_reader *r, uint64_t offset)
{
    bool goes_on = offset >= r->window_offset && offset <= r->window_offset + r->window.len;
    size_t twice = r->window.len * 2 < READER_WINDOW ? r->window.len * 2 : READER_WINDOW;
    return goes_on && twice > READER_WINDOW_LEAST ? twice : READER_WINDOW_LEAST;
}

int reader_fetch(struct snapshot_reader *r, uint64_t offset, size_t len, struct bytes *out)
{
    CHECK(offset <= r->snapshot_bytes && len <= r->snapshot_bytes - offset);
    if (r->source->map != NULL) {
        *out = bytes_of(r->source->map + offset, len);
        r->progress = offset + len > r->progress ? offset + len : r->progress;
        return 0;
    }
    bool inside = offset >= r->window_offset && offset - r->window_offset <= r->window.len &&
                  len <= r->window.len - (offset - r->window_offset);
    if (!inside) {
        uint64_t left = r->snapshot_bytes - offset, want = next_window(r, offset);
        int error_number = 0;
        want = want < len ? len : want < left ? want : left;
        r->window.len = 0;
        uint8_t *to = buffer_reserve(&r->window, (size_t)want);
        int error = r->source->read(r->source, offset, to, (size_t)want, &error_number);
        if (error != 0) {
            snprintf(r->reason, sizeof r->reason, "offset %" PRIu64 ": %s", offset, strerror(error_number));
            return error;
        }
        r->window.len = (size_t)want;
        r->window_offset = offset;
        r->progress = offset + want > r->progress ? offset + want : r->progress;
        if (r->checksum != NULL) {
            snapshot_checksum_offer(r->checksum, offset, buffer_bytes(&r->window));
        }
    }
    *out = bytes_of(r->window.data + (offset - r->window_offset), len);
    return 0;
}

/* --- buckets ------------------------------------------------------------------------------------------------------ */

static int bucket_open(struct snapshot_reader *r, struct bytes value, uint64_t offset)
{
    if (value.len < PAGE_BUCKET) {
        return reader_refuse(r, offset, "a bucket header has only %zu bytes", value.len);
    }
    uint64_t root = get_le64(value.data);
    if (root == 0) {
        return reader_tree_open_inline(r, &r->bucket, bytes_skip(value, PAGE_BUCKET), offset + PAGE_BUCKET);
    }
    if (root < 2 || root >= r->meta.high_water) {
        return reader_refuse(r, offset, "a bucket's root is out of range: page %" PRIu64 " of %" PRIu64, root,
                             r->meta.high_water);
    }
    return reader_tree_open(r, &r->bucket, root);
}

/* SNAPSHOT_MORE: the next bucket is open; SNAPSHOT_DONE: there is none. */
static int next_bucket(struct snapshot_reader *r, struct snapshot_visitor *visitor)
{
    struct bytes name, value;
    bool is_bucket;
    uint64_t offset;
    int more = reader_tree_next(r, &r->root, &name, &value, &is_bucket, &offset);
    if (more <= 0) {
        return more;
    }
    if (!is_bucket) {
        return reader_refuse(r, offset, "unexpected value outside any bucket");
    }
    int error = bucket_open(r, value, offset);
    error = error != 0 ? error : visitor->bucket(visitor, name);
    return error != 0 ? error : SNAPSHOT_MORE;
}

/* Visits up to *rows records. Returns SNAPSHOT_DONE at the end of the bucket. */
static int bucket_rows(struct snapshot_reader *r, struct snapshot_visitor *visitor, size_t *rows)
{
    while (*rows > 0) {
        struct bytes key, value;
        bool is_bucket;
        uint64_t offset;
        int more = reader_tree_next(r, &r->bucket, &key, &value, &is_bucket, &offset);
        if (more <= 0) {
            return more;
        }
        if (is_bucket) {
            return reader_refuse(r, offset, "unexpected nested bucket");
        }
        int error = visitor->row(visitor, key, value);
        if (error != 0) {
            return error;
        }
        --*rows;
    }
    return SNAPSHOT_MORE;
}

/* --- phases ------------------------------------------------------------------------------------------------------- */

static int root_open(struct snapshot_reader *r)
{
    return reader_tree_open(r, &r->root, r->meta.root);
}

/* Without a thread, the checksum is verified first. */
static bool start_checksum_thread(struct snapshot_reader *r)
{
    if (r->in_parallel && r->verify && r->has_checksum && r->source->size > LARGE) {
        r->checksum = snapshot_checksum_begin(r->source, r->shared);
    }
    return r->checksum != NULL;
}

/* A mismatch takes precedence over any other corruption, because it is the likely cause. */
static int end_checksum_thread(struct snapshot_reader *r, int result)
{
    char reason[SNAPSHOT_CHECKSUM_TEXT];
    struct snapshot_checksum *checksum = r->checksum;
    r->checksum = NULL;
    if (result == ERR_IO || result == ERR_DISK_FULL) {
        snapshot_checksum_abandon(checksum);
        return result;
    }
    int error = snapshot_checksum_end(checksum, reason);
    if (error == ERR_CORRUPT_DATA) {
        snprintf(r->checksum_mismatch, sizeof r->checksum_mismatch, "%s", reason);
        return reader_refuse(r, r->snapshot_bytes, "%s", reason);
    }
    if (error != 0) {
        snprintf(r->reason, sizeof r->reason, "%s", reason);
    }
    return error != 0 ? error : result;
}

/* Runs one step of the current phase. Returns SNAPSHOT_MORE, SNAPSHOT_DONE after the last phase, or an error. */
static int advance(struct snapshot_reader *r, struct snapshot_visitor *visitor, size_t *rows)
{
    int result = 0;
    switch (r->phase) {
    case READER_OPEN:
        result = reader_open(r);
        r->phase = result == 0 && start_checksum_thread(r) ? READER_FREELIST : READER_CHECKSUM;
        return result != 0 ? result : SNAPSHOT_MORE;
    case READER_CHECKSUM:
        result = reader_checksum_step(r);
        r->phase = result == SNAPSHOT_DONE ? READER_FREELIST : READER_CHECKSUM;
        *rows = 0; /* enough for this slice */
        return result < 0 ? result : SNAPSHOT_MORE;
    case READER_FREELIST:
        result = reader_freelist(r);
        result = result != 0 ? result : root_open(r);
        r->phase = READER_ROOT;
        return result != 0 ? result : SNAPSHOT_MORE;
    case READER_ROOT:
        result = next_bucket(r, visitor);
        r->phase = result == SNAPSHOT_MORE ? READER_BUCKET : READER_END;
        return result < 0 ? result : SNAPSHOT_MORE;
    case READER_BUCKET:
        result = bucket_rows(r, visitor, rows);
        r->phase = result == SNAPSHOT_DONE ? READER_ROOT : READER_BUCKET;
        return result < 0 ? result : SNAPSHOT_MORE;
    case READER_END:
        r->phase = READER_OVER;
        return reader_pages_accounted(r);
    case READER_OVER:
        break;
    }
    return SNAPSHOT_DONE;
}

int snapshot_reader_step(struct snapshot_reader *r, struct snapshot_visitor *visitor, size_t rows)
{
    int result = SNAPSHOT_MORE;
    while (result == SNAPSHOT_MORE && rows > 0) {
        result = advance(r, visitor, &rows);
    }
    return result == SNAPSHOT_MORE || r->checksum == NULL ? result : end_checksum_thread(r, result);
}

/* --- getters ------------------------------------------------------------------------------------------------------ */

const char *snapshot_reader_reason(const struct snapshot_reader *r)
{
    return r->reason;
}

const char *snapshot_reader_checksum_mismatch(const struct snapshot_reader *r)
{
    return r->checksum_mismatch[0] != '\0' ? r->checksum_mismatch : NULL;
}

bool snapshot_reader_is_no_database(const struct snapshot_reader *r)
{
    return r->no_database;
}

uint64_t snapshot_reader_bytes(const struct snapshot_reader *r)
{
    return r->meta.high_water * r->meta.page_bytes;
}

uint64_t snapshot_reader_progress(const struct snapshot_reader *r)
{
    return r->progress;
}

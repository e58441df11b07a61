/* Reads S3 objects with range requests, and downloads them to files. */
#include "snapshot/s3/object_read.h"

#include "base/check.h"
#include "base/error.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Parses the total size from Content-Range: "bytes 0-4194303/345678901". False if it is not known. */
static bool whole_size(const struct object_store *store, uint64_t *out)
{
    struct bytes range = object_store_header(store, "content-range");
    char text[64];
    snprintf(text, sizeof text, "%.*s", (int)(range.len < 63 ? range.len : 0), (const char *)range.data);
    const char *slash = strchr(text, '/');
    if (slash == NULL || slash[1] < '0' || slash[1] > '9') {
        return false;
    }
    *out = strtoull(slash + 1, NULL, 10);
    return true;
}

/* --- random access ------------------------------------------------------------------------------------------------ */

/* Reads one block; the last may be shorter. A server that ignores ranges works only for objects of one block. */
static int fetch(struct snapshot_blocks *blocks, uint64_t number, struct buffer *out, int *error_number)
{
    struct object_reader *r = (struct object_reader *)blocks;
    char range[64];
    uint64_t from = number * OBJECT_BLOCK;
    snprintf(range, sizeof range, "bytes=%" PRIu64 "-%" PRIu64, from, from + OBJECT_BLOCK - 1);
    const struct object_pair header = {"range", range};
    const struct object_request request = {
        .method = "GET", .name = r->name, .headers = &header, .header_count = 1, .most = OBJECT_BLOCK};
    int error = object_store_send(r->store, &request);
    *error_number = EIO;
    if (error == 0) {
        struct bytes body = object_store_body(r->store);
        buffer_append(out, body.data, body.len);
    }
    return error;
}

static uint64_t find(const struct snapshot_blocks *blocks, uint64_t offset, uint64_t *begin)
{
    (void)blocks;
    *begin = offset - offset % OBJECT_BLOCK;
    return offset / OBJECT_BLOCK;
}

int object_reader_open(struct object_reader *reader, struct object_store *store, const char *name)
{
    struct bytes first;
    int ignored;
    *reader = (struct object_reader){.blocks = {.source = {.read = snapshot_blocks_read}, .find = find, .make = fetch},
                                     .store = store,
                                     .name = mem_strdup(name)};
    int error = snapshot_blocks_get(&reader->blocks, 0, &first, &ignored);
    if (error != 0) {
        object_reader_close(reader);
        return error;
    }
    if (!whole_size(store, &reader->blocks.source.size)) {
        reader->blocks.source.size = first.len;
    }
    return 0;
}

void object_reader_close(struct object_reader *reader)
{
    snapshot_blocks_free(&reader->blocks);
    free(reader->name);
    reader->name = NULL;
}

/* --- downloading to a file ---------------------------------------------------------------------------------------- */

enum { STRETCH = 64 << 20 }; /* the range of one request, which bounds what a broken connection loses */

struct download {
    struct object_store *store;
    int fd;
    uint64_t from, size; /* the start of the current range; the bytes received so far */
    int error_number;
};

static const char *take(void *owner, uint64_t offset, struct bytes chunk)
{
    struct download *d = owner;
    bool is_range = object_store_status(d->store) == 206; /* otherwise the server ignored the range */
    uint64_t at = (is_range ? d->from : 0) + offset;
    while (chunk.len > 0) {
        ssize_t n = pwrite(d->fd, chunk.data, chunk.len, (off_t)at);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n <= 0) {
            d->error_number = n < 0 ? errno : EIO;
            return "cannot write the downloaded data";
        }
        chunk = bytes_skip(chunk, (size_t)n);
        at += (uint64_t)n;
    }
    d->size = at;
    return NULL;
}

/* Downloads the next range, and sets *whole to the object's size. `etag` pins the version after the first range. */
static int stretch(struct object_store *store, const char *name, struct download *d, char etag[128], uint64_t *whole)
{
    char range[64];
    snprintf(range, sizeof range, "bytes=%" PRIu64 "-%" PRIu64, d->from, d->from + STRETCH - 1);
    const struct object_pair headers[] = {{"range", range}, {"if-match", etag}};
    const struct object_request request = {.method = "GET",
                                           .name = name,
                                           .headers = headers,
                                           .header_count = *etag != '\0' ? 2 : 1,
                                           .take = take,
                                           .owner = d};
    int error = object_store_send(store, &request);
    if (error != 0) {
        return error;
    }
    struct bytes tag = object_store_header(store, "etag");
    if (*etag == '\0' && tag.len > 0 && tag.len < 128 && tag.data[0] == '"') { /* If-Match needs a strong ETag */
        snprintf(etag, 128, "%.*s", (int)tag.len, (const char *)tag.data);
    }
    if (object_store_status(store) != 206 || !whole_size(store, whole)) {
        *whole = d->size;
    }
    return 0;
}

int object_read_to_file(struct object_store *store, const char *name, int fd, const char **reason)
{
    struct download d = {.store = store, .fd = fd};
    char etag[128] = "";
    uint64_t whole = 1;
    while (d.size < whole) {
        d.from = d.size;
        int error = stretch(store, name, &d, etag, &whole);
        if (error == 0 && d.size <= d.from && d.size < whole) {
            *reason = "the download ended prematurely";
            return ERR_IO;
        }
        if (error != 0) {
            *reason = d.error_number != 0 ? strerror(d.error_number) : object_store_reason(store);
            return d.error_number == ENOSPC ? ERR_DISK_FULL : error;
        }
    }
    if (ftruncate(fd, (off_t)whole) != 0) {
        *reason = strerror(errno);
        return ERR_IO;
    }
    return 0;
}

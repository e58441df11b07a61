/* A prefix in a bucket as a target. A large object is a multipart upload under its final name, invisible until it is
 * complete. It counts as a backup only once its manifest exists, so commit has nothing to do. A writer that dies leaves an
 * upload or an object without a manifest. */
#include "snapshot/backup/backup_bucket.h"

#include "base/canary.h"
#include "base/check.h"
#include "base/containers/list.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "base/log.h"
#include "base/text/rfc3339.h"
#include "snapshot/s3/object_list.h"
#include "snapshot/s3/object_read.h"
#include "snapshot/s3/object_xml.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define OURS "kedge-" /* the start of all of kedge's object names */

enum {
    PART_BYTES = 16 << 20,
    PARTS = 10000, /* S3's limit per upload */
    LIST_MAX = 16 << 20,
    PAGES = 10000,   /* limit on the pages of a listing, with 1,000 names each */
    TAIL_BYTES = 32, /* a snapshot ends in its SHA-256 */
    UPLOAD_BYTES = 2048,
    COMPLETE_S = 900, /* the server may assemble the parts before it responds */
    OLD_S = 86400,    /* an upload this old has been abandoned */
    TIME_BYTES = 32,
    OWN_HEADERS = 4,
    NAMES_PER_POLL = 25, /* about 8 kB of a listing */
};

struct bucket {
    struct backup_target target; /* must be the first field */
    struct object_store *store;
    char *name;                /* the object being written; NULL = none */
    char upload[UPLOAD_BYTES]; /* the upload ID; "" once the upload is complete */
    struct buffer part, parts; /* the data not sent yet; the XML list of the parts sent */
    unsigned part_count;
    uint64_t written;
    uint8_t tail[TAIL_BYTES]; /* the last bytes written, right-aligned */
    bool may_delete;          /* abort deletes the completed object: its name was free, or it is temporary */
    struct object_reader reader;
    bool warned_versions, warned_uploads;
};

static struct bucket *of(struct backup_target *target)
{
    return container_of(target, struct bucket, target);
}

/* --- requests ----------------------------------------------------------------------------------------------------- */

static int ask(struct bucket *b, const struct object_request *request)
{
    int error = object_store_send(b->store, request);
    if (error != 0) {
        snprintf(b->target.reason, sizeof b->target.reason, "%s", object_store_reason(b->store));
    }
    return error;
}

/* Sets the encryption and object lock headers that the target's URL requests. Returns their number. */
static size_t put_headers(const struct bucket *b, struct object_pair headers[OWN_HEADERS], char until[TIME_BYTES])
{
    const struct object_url *url = object_store_url(b->store);
    size_t count = 0;
    if (*url->sse != '\0') {
        headers[count++] = (struct object_pair){"x-amz-server-side-encryption", url->sse};
    }
    if (*url->kms_key != '\0') {
        headers[count++] = (struct object_pair){"x-amz-server-side-encryption-aws-kms-key-id", url->kms_key};
    }
    if (url->lock_s > 0) {
        time_t at = (time_t)(time(NULL) + url->lock_s);
        struct tm tm = {0};
        gmtime_r(&at, &tm);
        strftime(until, TIME_BYTES, "%Y-%m-%dT%H:%M:%SZ", &tm);
        headers[count++] = (struct object_pair){"x-amz-object-lock-mode", "GOVERNANCE"};
        headers[count++] = (struct object_pair){"x-amz-object-lock-retain-until-date", until};
    }
    return count;
}

/* After an upload, logs once if the bucket has versioning, because deleting a backup then frees no space. */
static void look_for_versions(struct bucket *b)
{
    struct bytes version = object_store_header(b->store, "x-amz-version-id");
    if (version.len > 0 && !bytes_equal(version, bytes_str("null")) && !b->warned_versions) {
        b->warned_versions = true;
        log_info("the backup bucket has versioning enabled; deleted backups use space until a lifecycle rule expires "
                 "noncurrent versions",
                 log_str("bucket", object_store_url(b->store)->bucket));
    }
}

/* --- reading ------------------------------------------------------------------------------------------------------ */

/* Strips the target's prefix from an object key. NULL if the object is not one of kedge's under that prefix. */
static const char *name_in(const struct bucket *b, const char *key)
{
    const char *path = object_store_url(b->store)->path;
    size_t len = strlen(path);
    if (len > 0) {
        key = strncmp(key, path, len) == 0 && key[len] == '/' ? key + len + 1 : "";
    }
    return strncmp(key, OURS, strlen(OURS)) == 0 && strchr(key, '/') == NULL ? key : NULL;
}

static char *key_of(const struct bucket *b, const char *name)
{
    const char *path = object_store_url(b->store)->path;
    return mem_printf("%s%s%s", path, *path == '\0' ? "" : "/", name);
}

struct lister {
    const struct bucket *bucket;
    const struct backup_range *range;
    struct backup_listing *out;
};

static void add_object(void *owner, const char *key, uint64_t size, const char *etag)
{
    const struct lister *lister = owner;
    const char *name = name_in(lister->bucket, key);
    if (name != NULL && backup_range_has(lister->range, name)) { /* a server may ignore start-after */
        backup_listing_add(lister->out, name, size)->version = crc32c(0, etag, strlen(etag));
    }
}

static int request_page(struct bucket *b, const char *prefix, const char *after, const struct object_cursor *cursor)
{
    struct object_pair query[3] = {{"prefix", prefix}};
    size_t count = 1;
    if (!cursor->is_marker) {
        query[count++] = (struct object_pair){"list-type", "2"};
    }
    if (cursor->more) {
        query[count++] = (struct object_pair){cursor->is_marker ? "marker" : "continuation-token", cursor->next};
    } else if (after != NULL) {
        query[count++] = (struct object_pair){"start-after", after};
    }
    const struct object_request request = {
        .method = "GET", .query = query, .query_count = count, .result = "ListBucketResult", .most = LIST_MAX};
    return ask(b, &request);
}

static int list_range(struct backup_target *target, const struct backup_range *range, struct backup_listing *out)
{
    struct bucket *b = of(target);
    struct lister lister = {.bucket = b, .range = range, .out = out};
    struct object_cursor cursor = {0};
    char *prefix = key_of(b, range->prefix), *after = *range->after != '\0' ? key_of(b, range->after) : NULL;
    int error = 0;
    for (unsigned page = 0; error == 0 && (page == 0 || cursor.more); page++) {
        error = request_page(b, prefix, after, &cursor);
        const char *wrong = error != 0 ? NULL
                            : page == PAGES
                                ? "it has too many pages"
                                : object_list_page(object_store_body(b->store), &cursor, add_object, &lister);
        if (wrong != NULL) {
            const struct object_url *url = object_store_url(b->store);
            snprintf(target->reason, sizeof target->reason, "the listing of s3://%s/%.200s is incomplete: %s",
                     url->bucket, url->path, wrong);
            error = ERR_IO;
        }
    }
    free(prefix);
    free(after);
    backup_listing_sort(out);
    return error;
}

static int list(struct backup_target *target, struct backup_listing *out)
{
    return list_range(target, &(struct backup_range){OURS, ""}, out);
}

static int get(struct backup_target *target, const char *name, size_t max, struct buffer *out)
{
    struct bucket *b = of(target);
    const struct object_request request = {.method = "GET", .name = name, .most = max};
    int error = ask(b, &request);
    struct bytes body = object_store_body(b->store);
    if (error == 0 && body.len > max) {
        snprintf(target->reason, sizeof target->reason, "%s has more than %zu bytes", name, max);
        error = ERR_IO;
    }
    if (error == 0) {
        buffer_append(out, body.data, body.len);
    }
    return error;
}

static int open_reader(struct bucket *b, const char *name)
{
    int error = object_reader_open(&b->reader, b->store, name);
    if (error != 0) {
        snprintf(b->target.reason, sizeof b->target.reason, "%s", object_store_reason(b->store));
    }
    return error;
}

/* Opens the object that was just uploaded, and makes sure that it is not an older one of the same name. The size alone
 * cannot tell: successive snapshots often have the same size. */
static int open_written(struct bucket *b)
{
    struct snapshot_source *source = &b->reader.blocks.source;
    uint8_t tail[TAIL_BYTES];
    size_t len = b->written < TAIL_BYTES ? (size_t)b->written : TAIL_BYTES;
    int ignored, error = open_reader(b, b->name);
    if (error != 0) {
        return error;
    }
    error = source->size == b->written ? source->read(source, b->written - len, tail, len, &ignored) : ERR_IO;
    if (error == 0 && memcmp(tail, b->tail + TAIL_BYTES - len, len) == 0) {
        return 0;
    }
    if (*object_store_reason(b->store) != '\0') {
        snprintf(b->target.reason, sizeof b->target.reason, "%s", object_store_reason(b->store));
    } else {
        snprintf(b->target.reason, sizeof b->target.reason, "the object %s differs from what was uploaded", b->name);
    }
    object_reader_close(&b->reader);
    return ERR_IO;
}

static int open_source(struct backup_target *target, const char *name, struct snapshot_source **out)
{
    struct bucket *b = of(target);
    *out = &b->reader.blocks.source;
    return name != NULL ? open_reader(b, name) : open_written(b);
}

static void close_source(struct backup_target *target, struct snapshot_source *source)
{
    CHECK(source == &of(target)->reader.blocks.source);
    object_reader_close(&of(target)->reader);
}

/* --- small objects ------------------------------------------------------------------------------------------------ */

static int put(struct backup_target *target, const char *name, struct bytes content)
{
    struct bucket *b = of(target);
    struct object_pair headers[OWN_HEADERS];
    char until[TIME_BYTES];
    const struct object_request request = {.method = "PUT",
                                           .name = name,
                                           .headers = headers,
                                           .header_count = put_headers(b, headers, until),
                                           .body = content};
    return ask(b, &request);
}

static int remove_item(struct backup_target *target, const char *name)
{
    const struct object_request request = {.method = "DELETE", .name = name};
    int error = ask(of(target), &request);
    return error == ERR_ABSENT ? 0 : error;
}

/* --- multipart uploads -------------------------------------------------------------------------------------------- */

static void drop(struct bucket *b)
{
    free(b->name);
    b->name = NULL;
    b->upload[0] = '\0';
    buffer_free(&b->part);
    buffer_free(&b->parts);
}

static int create_upload(struct bucket *b, const char *name)
{
    struct backup_target *target = &b->target;
    struct object_pair headers[OWN_HEADERS], query = {"uploads", ""};
    char until[TIME_BYTES];
    CHECK(b->name == NULL);
    const struct object_request request = {.method = "POST",
                                           .name = name,
                                           .query = &query,
                                           .query_count = 1,
                                           .headers = headers,
                                           .header_count = put_headers(b, headers, until)};
    int error = ask(b, &request);
    if (error != 0) {
        return error;
    }
    if (!object_xml_text(object_store_body(b->store), "UploadId", b->upload, sizeof b->upload) ||
        b->upload[0] == '\0') {
        b->upload[0] = '\0';
        snprintf(target->reason, sizeof target->reason, "the server started an upload but returned no UploadId");
        return ERR_IO;
    }
    b->name = mem_strdup(name);
    b->part_count = 0;
    b->written = 0;
    buffer_reserve(&b->part, PART_BYTES); /* the buffer never has to grow */
    return 0;
}

/* Checks whether the name exists, and sets b->may_delete. Without s3:ListBucket the server may refuse to say, and the
 * name then counts as neither free nor taken. */
static int look_up(struct bucket *b, const char *name, bool *taken)
{
    const struct object_request request = {.method = "HEAD", .name = name};
    int error = ask(b, &request);
    *taken = error == 0;
    b->may_delete = error == ERR_ABSENT;
    return error != ERR_STOPPED && object_store_was_rejected(b->store) ? 0 : error;
}

static int begin(struct backup_target *target, const char *name)
{
    bool taken;
    int error = look_up(of(target), name, &taken);
    if (taken) {
        snprintf(target->reason, sizeof target->reason, "the object %s already exists", name);
        return ERR_IO;
    }
    return error != 0 ? error : create_upload(of(target), name);
}

int backup_bucket_begin_replacing(struct backup_target *target, const char *name, bool *is_new)
{
    bool taken;
    int error = look_up(of(target), name, &taken);
    *is_new = of(target)->may_delete;
    return error != 0 ? error : create_upload(of(target), name);
}

int backup_bucket_begin_temporary(struct backup_target *target, const char *name)
{
    of(target)->may_delete = true;
    return create_upload(of(target), name);
}

static int send_part(struct bucket *b)
{
    char number[16];
    snprintf(number, sizeof number, "%u", b->part_count + 1);
    struct object_pair query[] = {{"partNumber", number}, {"uploadId", b->upload}};
    const struct object_request request = {
        .method = "PUT", .name = b->name, .query = query, .query_count = 2, .body = buffer_bytes(&b->part)};
    if (b->part_count == PARTS) {
        snprintf(b->target.reason, sizeof b->target.reason, "a backup of more than %d parts of %d MiB is too large",
                 PARTS, PART_BYTES >> 20);
        return ERR_IO;
    }
    int error = ask(b, &request);
    if (error != 0) {
        return error;
    }
    struct bytes tag = object_store_header(b->store, "etag");
    b->part_count++;
    b->written += b->part.len;
    b->part.len = 0;
    buffer_printf(&b->parts, "<Part><PartNumber>%s</PartNumber><ETag>%.*s</ETag></Part>", number, (int)tag.len,
                  (const char *)tag.data);
    return 0;
}

static void remember_tail(struct bucket *b, struct bytes chunk)
{
    size_t len = chunk.len < TAIL_BYTES ? chunk.len : TAIL_BYTES;
    if (len > 0) {
        memmove(b->tail, b->tail + len, TAIL_BYTES - len);
        memcpy(b->tail + TAIL_BYTES - len, chunk.data + chunk.len - len, len);
    }
}

static int write_part(struct backup_target *target, struct bytes chunk)
{
    struct bucket *b = of(target);
    int error = 0;
    remember_tail(b, chunk);
    while (chunk.len > 0 && error == 0) {
        size_t available = PART_BYTES - b->part.len, n = chunk.len < available ? chunk.len : available;
        buffer_append(&b->part, chunk.data, n);
        chunk = bytes_skip(chunk, n);
        error = b->part.len == PART_BYTES ? send_part(b) : 0;
    }
    return error;
}

/* After NoSuchUpload: an earlier attempt may have completed the upload, and only its response was lost. */
static bool was_completed(struct bucket *b)
{
    char reason[sizeof b->target.reason];
    memcpy(reason, b->target.reason, sizeof reason);
    if (open_written(b) != 0) {
        memcpy(b->target.reason, reason, sizeof reason);
        return false;
    }
    object_reader_close(&b->reader);
    return true;
}

static int finish(struct backup_target *target)
{
    struct bucket *b = of(target);
    struct buffer body = {0};
    struct object_pair query = {"uploadId", b->upload};
    int error = b->part.len > 0 || b->part_count == 0 ? send_part(b) : 0;
    if (error != 0) {
        return error;
    }
    buffer_printf(&body,
                  "<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">%.*s"
                  "</CompleteMultipartUpload>",
                  (int)b->parts.len, (const char *)b->parts.data);
    const struct object_request request = {.method = "POST",
                                           .name = b->name,
                                           .query = &query,
                                           .query_count = 1,
                                           .body = buffer_bytes(&body),
                                           .result = "CompleteMultipartUploadResult",
                                           .patient_s = COMPLETE_S};
    error = ask(b, &request);
    buffer_free(&body);
    if (error == 0) {
        look_for_versions(b);
    } else if (strcmp(object_store_code(b->store), "NoSuchUpload") != 0 || !was_completed(b)) {
        return error == ERR_ABSENT ? ERR_IO : error;
    }
    b->upload[0] = '\0';
    buffer_free(&b->part); /* reading the object back needs memory too */
    return 0;
}

static int commit(struct backup_target *target)
{
    CHECK(of(target)->name != NULL && of(target)->upload[0] == '\0');
    drop(of(target));
    return 0;
}

/* Aborts a multipart upload, or deletes the object if `upload` is NULL. */
static int give_up(struct bucket *b, const char *name, const char *upload)
{
    struct object_pair query = {"uploadId", upload};
    const struct object_request request = {
        .method = "DELETE", .name = name, .query = &query, .query_count = upload != NULL, .brief = true};
    return object_store_send(b->store, &request);
}

static void abort_writing(struct backup_target *target)
{
    struct bucket *b = of(target);
    if (b->name == NULL) {
        return;
    }
    atomic_store(&target->stop, false); /* the canceled operation has ended, and the cleanup must run */
    bool complete = b->upload[0] == '\0';
    int error = complete && !b->may_delete && !CANARY(FAILED_SAVE_DELETES)
                    ? 0
                    : give_up(b, b->name, complete ? NULL : b->upload);
    if (error != 0 && error != ERR_ABSENT) {
        log_warn("failed to remove an unfinished or temporary upload from the bucket",
                 log_str("error", object_store_reason(b->store)));
    }
    drop(b);
}

/* --- abandoned uploads -------------------------------------------------------------------------------------------- */

static bool is_old(struct bytes upload)
{
    char text[TIME_BYTES];
    int64_t begun_s, ignored;
    object_xml_text(upload, "Initiated", text, sizeof text);
    return rfc3339_parse(text, &begun_s, &ignored) != NULL && begun_s < time(NULL) - OLD_S;
}

/* Aborts the owner's old uploads. A failure does not fail the backup, because a server may refuse to list them. */
static int sweep(struct backup_target *target)
{
    struct bucket *b = of(target);
    char *prefix = key_of(b, OURS);
    struct object_pair query[] = {{"uploads", ""}, {"prefix", prefix}};
    const struct object_request request = {.method = "GET", .query = query, .query_count = 2, .most = LIST_MAX};
    int error = object_store_send(b->store, &request);
    struct buffer xml = {0};
    struct bytes body = object_store_body(b->store), item;
    buffer_append(&xml, body.data, body.len);
    for (struct bytes rest = buffer_bytes(&xml); error == 0 && object_xml_next(&rest, "Upload", &item);) {
        char key[OBJECT_NAME_BYTES], upload[UPLOAD_BYTES];
        const char *name = object_xml_text(item, "Key", key, sizeof key) ? name_in(b, key) : NULL;
        bool is_own = name != NULL && target->owner.tag[0] != '\0' && strstr(name, target->owner.tag) != NULL;
        if (is_own && is_old(item) && object_xml_text(item, "UploadId", upload, sizeof upload)) {
            error = give_up(b, name, upload);
        }
    }
    if (error != 0 && error != ERR_STOPPED && !b->warned_uploads) {
        b->warned_uploads = true;
        log_warn("incomplete multipart uploads remain in the bucket; add a lifecycle rule to abort them",
                 log_str("error", object_store_reason(b->store)));
    }
    buffer_free(&xml);
    free(prefix);
    return 0;
}

static void free_bucket(struct backup_target *target)
{
    struct bucket *b = of(target);
    abort_writing(target);
    object_store_free(b->store);
    free(b);
}

static struct backup_target *bucket_new(const char *url, const char *credentials, bool awaited)
{
    static const struct backup_target_ops ops = {
        .list = list,
        .list_range = list_range,
        .get = get,
        .put = put,
        .remove = remove_item,
        .begin = begin,
        .write = write_part,
        .finish = finish,
        .commit = commit,
        .abort = abort_writing,
        .open = open_source,
        .close = close_source,
        .sweep = sweep,
        .free = free_bucket,
    };
    struct bucket *b = mem_zalloc(sizeof *b);
    b->target.ops = &ops;
    b->target.names_per_poll = NAMES_PER_POLL;
    b->target.overwrites = b->target.patient = true;
    const struct object_store_config config = {
        .url = url, .credentials = credentials, .stop = &b->target.stop, .moved = &b->target.moved, .awaited = awaited};
    b->store = object_store_new(&config);
    return &b->target;
}

struct backup_target *backup_bucket_new(const char *url, const char *credentials)
{
    return bucket_new(url, credentials, false);
}

struct backup_target *backup_bucket_new_interactive(const char *url, const char *credentials)
{
    return bucket_new(url, credentials, true);
}

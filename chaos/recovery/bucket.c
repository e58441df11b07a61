/* An S3 server in memory, behind the shipped bucket target. It remembers which incarnation wrote each object. A request
 * can fail before or after it has taken effect. */
#include "chaos/recovery/world_impl.h"

#include "base/check.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct upload {
    struct list node;
    uint64_t id;
    struct buffer data;
};

/* --- objects ------------------------------------------------------------------------------------------------------ */

/* The position of the first object that does not sort before the key. */
static size_t position_of(const struct bucket_server *b, const char *key)
{
    size_t low = 0, high = b->count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (strcmp(b->objects[middle].key, key) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct object *bucket_find(struct world *w, const char *key)
{
    const size_t at = position_of(&w->bucket, key);
    return at < w->bucket.count && strcmp(w->bucket.objects[at].key, key) == 0 ? &w->bucket.objects[at] : NULL;
}

void bucket_remove(struct world *w, struct object *object)
{
    struct bucket_server *b = &w->bucket;
    buffer_free(&object->data);
    memmove(object, object + 1, (size_t)(b->objects + --b->count - object) * sizeof *object);
}

static struct object *insert(struct bucket_server *b, const char *key)
{
    const size_t at = position_of(b, key);
    if (b->count == b->capacity) {
        b->capacity = 2 * b->capacity + 16;
        b->objects = mem_realloc(b->objects, b->capacity * sizeof *b->objects);
    }
    memmove(b->objects + at + 1, b->objects + at, (b->count++ - at) * sizeof *b->objects);
    b->objects[at] =
        (struct object){.writer = b->caller != NULL ? b->caller->incarnation : b->saver, .serial = ++b->serial};
    snprintf(b->objects[at].key, KEY_BYTES, "%s", key);
    return &b->objects[at];
}

void bucket_put(struct world *w, const char *key, struct bytes data)
{
    struct bucket_server *b = &w->bucket;
    struct object *object = bucket_find(w, key);
    bool is_new = object == NULL;
    object = is_new ? insert(b, key) : object;
    object->writer = b->caller == NULL ? b->saver : object->writer;
    object->data.len = 0;
    buffer_append(&object->data, data.data, data.len);
    world_note(w, "incarnation %u m%d writes %s", object->writer->number,
               b->caller != NULL ? (int)b->caller->machine.slot : -1, key);
    if (b->caller != NULL && is_new) {
        check_written(w, object);
    }
}

/* --- requests ----------------------------------------------------------------------------------------------------- */

static const char *parameter(const struct object_request *r, const char *name)
{
    for (size_t i = 0; i < r->query_count; i++) {
        if (strcmp(r->query[i].name, name) == 0) {
            return r->query[i].value;
        }
    }
    return NULL;
}

static int refuse(struct buffer *body, int status, const char *code)
{
    body->len = 0;
    buffer_printf(body, "<Error><Code>%s</Code></Error>", code);
    return status;
}

static int list(const struct bucket_server *b, const struct object_request *r, struct buffer *body)
{
    const char *prefix = parameter(r, "prefix"), *after = parameter(r, "continuation-token");
    size_t listed = 0;
    after = after != NULL ? after : parameter(r, "start-after");
    buffer_printf(body, "<ListBucketResult>");
    for (size_t i = 0; i < b->count && listed < b->page_size && parameter(r, "uploads") == NULL; i++) {
        const struct object *o = &b->objects[i];
        if (bytes_has_prefix(bytes_str(o->key), bytes_str(prefix)) && (after == NULL || strcmp(o->key, after) > 0)) {
            buffer_printf(body, "<Contents><Key>%s</Key><Size>%zu</Size></Contents>", o->key, o->data.len);
            if (++listed == b->page_size) {
                buffer_printf(body, "<NextContinuationToken>%s</NextContinuationToken>", o->key);
            }
        }
    }
    buffer_printf(body, "<IsTruncated>%s</IsTruncated></ListBucketResult>", listed == b->page_size ? "true" : "false");
    return 200;
}

static void drop_upload(struct upload *upload)
{
    list_remove(&upload->node);
    buffer_free(&upload->data);
    free(upload);
}

static int begin_upload(struct bucket_server *b, struct buffer *body)
{
    struct upload *upload = mem_zalloc(sizeof *upload);
    upload->id = ++b->serial;
    list_push_back(&b->uploads, &upload->node);
    buffer_printf(body, "<UploadId>%" PRIu64 "</UploadId>", upload->id);
    return 200;
}

static int continue_upload(struct world *w, const char *key, const struct object_request *r, struct buffer *body)
{
    list_each(node, &w->bucket.uploads)
    {
        struct upload *upload = container_of(node, struct upload, node);
        if (upload->id != strtoull(parameter(r, "uploadId"), NULL, 10)) {
            continue;
        }
        if (strcmp(r->method, "PUT") == 0) {
            buffer_append(&upload->data, r->body.data, r->body.len);
            return 200;
        }
        if (strcmp(r->method, "POST") == 0) {
            bucket_put(w, key, buffer_bytes(&upload->data));
        }
        drop_upload(upload);
        return 200;
    }
    return refuse(body, 404, "NoSuchUpload");
}

static int serve_object(struct world *w, const char *key, const struct object_request *r, struct buffer *body)
{
    struct object *object = bucket_find(w, key);
    if (strcmp(r->method, "PUT") == 0) {
        bucket_put(w, key, r->body);
    } else if (object == NULL) {
        return refuse(body, 404, "NoSuchKey");
    } else if (strcmp(r->method, "DELETE") == 0) {
        world_note(w, "%s is deleted", key);
        if (w->bucket.caller != NULL) {
            check_removal(w, object);
        }
        bucket_remove(w, object);
    } else if (object->unreadable) {
        return refuse(body, 403, "AccessDenied");
    } else if (strcmp(r->method, "GET") == 0) {
        buffer_append(body, object->data.data, object->data.len);
    }
    return 200;
}

static int serve(struct world *w, const struct object_url *url, const struct object_request *r, struct buffer *body)
{
    char key[KEY_BYTES];
    if (r->name == NULL) {
        return list(&w->bucket, r, body);
    }
    snprintf(key, sizeof key, "%s/%s", url->path, r->name);
    if (w->bucket.denies_temporary && strstr(key, ".part") != NULL) {
        return refuse(body, 403, "AccessDenied");
    }
    return parameter(r, "uploads") != NULL    ? begin_upload(&w->bucket, body)
           : parameter(r, "uploadId") != NULL ? continue_upload(w, key, r, body)
                                              : serve_object(w, key, r, body);
}

static int respond(struct object_server *server, const struct object_url *url, const struct object_request *r,
                   struct buffer *body)
{
    struct world *w = container_of(server, struct world, bucket.server);
    struct node *n = w->bucket.caller;
    w->bucket.requests++;
    /* Only changes count: a crash between two reads is like one before the job. */
    if (n != NULL && n->requests_to_live > 0 && strcmp(r->method, "GET") != 0 && --n->requests_to_live == 0) {
        n->doomed = true;
    }
    if (n != NULL && (n->doomed || n->machine.dying)) {
        return 0;
    }
    bool offline = n != NULL && w->now_ms < n->offline_until_ms;
    if (!offline && world_between(w, 1, 100) > w->bucket.failure_percent) {
        return serve(w, url, r, body);
    }
    world_count(w, RECOVERY_FAILED_REQUESTS);
    if (!offline && world_one_in(w, 2)) {
        serve(w, url, r, body);
    }
    return refuse(body, 503, "ServiceUnavailable");
}

/* --- life --------------------------------------------------------------------------------------------------------- */

/* The parameters keep the environment's settings out. No connection is ever made. */
const char *bucket_url(struct arena *arena, const char *path)
{
    return arena_printf(arena, "s3://backups/%s?endpoint=http://bucket.test&region=test", path);
}

struct backup_target *bucket_target(unsigned prefix)
{
    struct arena arena = {0};
    struct backup_target *target = backup_bucket_new(bucket_url(&arena, arena_printf(&arena, "%u", prefix)), "");
    arena_free(&arena);
    return target;
}

void bucket_open(struct world *w)
{
    w->bucket = (struct bucket_server){.server = {respond}, .page_size = world_one_in(w, 3) && !w->ages ? 7 : 1000};
    list_init(&w->bucket.uploads);
    object_store_simulate(&w->bucket.server);
}

void bucket_close(struct world *w)
{
    object_store_simulate(NULL);
    while (w->bucket.count > 0) {
        bucket_remove(w, &w->bucket.objects[w->bucket.count - 1]);
    }
    list_each(node, &w->bucket.uploads)
    {
        drop_upload(container_of(node, struct upload, node));
    }
    free(w->bucket.objects);
}

/* Uploads a snapshot to S3, reads it back for verification, and commits or discards it (see save_bucket.h). */
#include "cmd/kedgectl/snapshot/save_bucket.h"

#include "base/error.h"
#include "base/log.h"
#include "base/text/redact.h"
#include "snapshot/backup/backup_bucket.h"
#include "snapshot/s3/object_credentials.h"
#include "snapshot/s3/object_url.h"

static const char *result(struct save_bucket *b, const struct backup_target *target, int error)
{
    return error == 0 ? NULL : arena_printf(b->arena, "%s", target->reason);
}

static void release(struct backup_target **target)
{
    if (*target != NULL) {
        (*target)->ops->free(*target);
        *target = NULL;
    }
}

static const char *begin_copy(struct save_bucket *b, const char *parent, const char *name, const char *credentials)
{
    b->copy = backup_bucket_new_interactive(parent, credentials);
    int error = backup_bucket_begin_temporary(b->copy, arena_printf(b->arena, "%s.part", name));
    if (error != ERR_PERMISSION_DENIED) {
        return result(b, b->copy, error);
    }
    /* A bucket policy may allow only the final name. */
    log_warn("cannot upload a temporary copy; the snapshot will replace the existing object before it is verified",
             log_str("error", b->copy->reason));
    release(&b->copy);
    return NULL;
}

const char *save_bucket_open(struct save_bucket *b, struct arena *arena, const char *url)
{
    struct object_url parsed;
    const char *name, *credentials;
    *b = (struct save_bucket){.arena = arena};
    const char *error = object_url_parse(arena, url, &parsed);
    error = error != NULL ? error : object_credentials_chosen(&credentials);
    const char *parent = object_url_parent(arena, url, &name);
    if (error == NULL && (parsed.bucket == NULL || *parsed.path == '\0' || *name == '\0')) {
        error = arena_printf(arena, "%s: the destination must be a file or s3://BUCKET/PREFIX/NAME",
                             redact_url(arena, url));
    }
    if (error != NULL) {
        return error;
    }
    b->target = backup_bucket_new_interactive(parent, credentials);
    bool is_new;
    error = result(b, b->target, backup_bucket_begin_replacing(b->target, name, &is_new));
    return error != NULL || is_new ? error : begin_copy(b, parent, name, credentials);
}

const char *save_bucket_write(struct save_bucket *b, struct bytes data)
{
    const char *error = result(b, b->target, b->target->ops->write(b->target, data));
    return error != NULL || b->copy == NULL ? error : result(b, b->copy, b->copy->ops->write(b->copy, data));
}

static struct backup_target *to_verify(const struct save_bucket *b)
{
    return b->copy != NULL ? b->copy : b->target;
}

const char *save_bucket_read(struct save_bucket *b, struct snapshot_source **out)
{
    struct backup_target *target = to_verify(b);
    int error = target->ops->finish(target);
    return result(b, target, error != 0 ? error : target->ops->open(target, NULL, out));
}

void save_bucket_read_end(struct save_bucket *b, struct snapshot_source *source)
{
    to_verify(b)->ops->close(to_verify(b), source);
}

const char *save_bucket_commit(struct save_bucket *b)
{
    int error = b->copy != NULL ? b->target->ops->finish(b->target) : 0;
    const char *text = result(b, b->target, error != 0 ? error : b->target->ops->commit(b->target));
    save_bucket_discard(b);
    return text;
}

void save_bucket_discard(struct save_bucket *b)
{
    release(&b->target);
    release(&b->copy);
}

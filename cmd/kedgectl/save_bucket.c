#include "cmd/kedgectl/save_bucket.h"

#include "snapshot/backup/backup_bucket.h"
#include "snapshot/object/object_credentials.h"
#include "snapshot/object/object_url.h"

static const char *result(struct save_bucket *b, int error)
{
    return error == 0 ? NULL : arena_printf(b->arena, "%s", b->target->reason);
}

const char *save_bucket_open(struct save_bucket *b, struct arena *arena, const char *url)
{
    struct object_url parsed;
    const char *name, *credentials;
    *b = (struct save_bucket){.arena = arena};
    const char *error = object_url_parse(arena, url, &parsed);
    error = error != NULL ? error : object_credentials_chosen(arena, &credentials);
    const char *folder = object_url_folder(arena, url, &name);
    if (error == NULL && (parsed.bucket == NULL || *parsed.path == '\0' || *name == '\0')) {
        error = arena_printf(arena, "%s: a snapshot is saved to a file, or to s3://BUCKET/FOLDER/NAME", url);
    }
    if (error != NULL) {
        return error;
    }
    b->target = backup_bucket_new_interactive(folder, credentials);
    bool is_new;
    return result(b, backup_bucket_begin_replacing(b->target, name, &is_new));
}

const char *save_bucket_write(struct save_bucket *b, struct bytes data)
{
    return result(b, b->target->ops->write(b->target, data));
}

const char *save_bucket_read(struct save_bucket *b, struct snapshot_source **out)
{
    int error = b->target->ops->finish(b->target);
    return result(b, error != 0 ? error : b->target->ops->open(b->target, NULL, out));
}

void save_bucket_read_end(struct save_bucket *b, struct snapshot_source *source)
{
    b->target->ops->close(b->target, source);
}

void save_bucket_commit(struct save_bucket *b)
{
    b->target->ops->commit(b->target);
    save_bucket_discard(b);
}

void save_bucket_discard(struct save_bucket *b)
{
    if (b->target != NULL) {
        b->target->ops->free(b->target);
        b->target = NULL;
    }
}

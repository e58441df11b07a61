/* The interface to the storage that holds backups: a directory or an object storage bucket. Files are never changed
 * in place, and written data counts only after commit.
 *
 * A target runs one operation at a time, on one thread, and may block as long as the storage does. Functions return
 * 0, ERR_DISK_FULL, ERR_ABSENT, ERR_PERMISSION_DENIED, ERR_STOPPED or ERR_IO. After an error, backup_target.reason
 * says what failed and why. */
#ifndef SNAPSHOT_BACKUP_BACKUP_TARGET_H
#define SNAPSHOT_BACKUP_BACKUP_TARGET_H

#include "snapshot/stream/source.h"
#include <stdatomic.h>

struct backup_item {
    char *name;
    uint64_t size;    /* a directory reports 0 for a WAL segment, whose name says all that a listing needs */
    uint64_t version; /* changes when the file does; 0 = the target cannot tell */
};

/* A zeroed listing is empty and valid. */
struct backup_listing {
    struct backup_item *items; /* sorted by name */
    size_t count, capacity;
    bool names_only; /* the items have no size and no version */
};
/* Returns the new item, which is valid until the listing changes again. */
struct backup_item *backup_listing_add(struct backup_listing *listing, const char *name, uint64_t size);
void backup_listing_sort(struct backup_listing *listing);
const struct backup_item *backup_listing_find(const struct backup_listing *listing, const char *name);
void backup_listing_free(struct backup_listing *listing);

/* The names that start with `prefix` and sort after `after`. Either may be "". */
struct backup_range {
    const char *prefix, *after;
};
bool backup_range_has(const struct backup_range *range, const char *name);

struct backup_target;

struct backup_target_ops {
    /* Adds every file that has its final name to *out. */
    int (*list)(struct backup_target *target, struct backup_listing *out);
    /* The same for a range, whose prefix starts with "kedge-". */
    int (*list_range)(struct backup_target *target, const struct backup_range *range, struct backup_listing *out);
    /* As list, but sets out->names_only. NULL if sizes and versions cost nothing extra. */
    int (*list_names)(struct backup_target *target, struct backup_listing *out);
    /* Small files. get appends at most max bytes to *out (ERR_IO for a larger file). put is atomic and durable. */
    int (*get)(struct backup_target *target, const char *name, size_t max, struct buffer *out);
    int (*put)(struct backup_target *target, const char *name, struct bytes content);
    /* Succeeds if the file does not exist. ERR_PERMISSION_DENIED: it is locked, or deleting is not allowed. */
    int (*remove)(struct backup_target *target, const char *name);

    /* Large files: begin, write …, finish (the data is durable, and open with NULL reads it), commit (the file gets
     * its final name). abort discards the file at any time between begin and commit. commit fails if the name
     * exists. */
    int (*begin)(struct backup_target *target, const char *name);
    int (*write)(struct backup_target *target, struct bytes part);
    int (*finish)(struct backup_target *target);
    int (*commit)(struct backup_target *target);
    void (*abort)(struct backup_target *target); /* does nothing if no file is being written */

    int (*open)(struct backup_target *target, const char *name, struct snapshot_source **out);
    void (*close)(struct backup_target *target, struct snapshot_source *source);

    /* Removes the partial files that `owner` abandoned. Those of others stay, and so do files still being written. */
    int (*sweep)(struct backup_target *target);
    void (*free)(struct backup_target *target);
};

struct backup_target {
    const struct backup_target_ops *ops;
    char reason[512];
    bool overwrites; /* if two writers use the same name at the same time, one file is lost */
    bool patient;    /* it has its own timeouts, so callers may wait much longer for it */
    /* Who writes backups through this target. A directory goes by the cluster, and a bucket by the tag in a name. */
    struct {
        uint64_t cluster_id; /* 0 = not set */
        char tag[16];        /* from backup_writer_tag; "" = not set */
    } owner;
    /* How many names a routine poll may list on average (backup_cache.h). */
    unsigned names_per_poll;
    /* For other threads: setting `stop` cancels the current operation, and `moved` grows while the storage responds. */
    atomic_bool stop;
    atomic_uint moved;
};

/* where: a directory, or the URL of a bucket prefix that object_url_parse accepts (snapshot/s3/object_url.h).
 * credentials: for a bucket (snapshot/s3/object_credentials.h). */
struct backup_target *backup_target_new(const char *where, const char *credentials);

/* The directory must exist. It is never created, so that an unmounted file system does not look like an empty
 * target. */
struct backup_target *backup_directory_new(const char *path);
struct backup_target *backup_bucket_new(const char *url, const char *credentials);

#endif

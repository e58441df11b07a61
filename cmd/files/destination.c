/* Opens a backup directory or bucket for a command and reads its catalog. */
#include "cmd/files/destination.h"

#include "base/text/gotext.h"
#include "cmd/common/printable.h"
#include "snapshot/backup/backup_bucket.h"
#include "snapshot/s3/object_credentials.h"
#include "snapshot/s3/object_url.h"
#include <stdio.h>

const char *destination_connect(struct arena *arena, const char *where, struct destination *out)
{
    const char *credentials = "", *wrong = NULL;
    struct object_url url;
    *out = (struct destination){0};
    if (object_url_is_remote(where)) {
        wrong = object_url_parse(arena, where, &url);
        wrong = wrong != NULL        ? wrong
                : url.bucket == NULL ? "manifests can only be read from a directory or a bucket (s3://)"
                                     : object_credentials_chosen(&credentials);
    }
    out->store.target = wrong != NULL                 ? NULL
                        : object_url_is_remote(where) ? backup_bucket_new_interactive(where, credentials)
                                                      : backup_directory_new(where);
    return wrong;
}

const char *destination_open(struct arena *arena, const char *where, struct destination *out)
{
    const char *wrong = destination_connect(arena, where, out);
    if (wrong != NULL) {
        return wrong;
    }
    out->error = backup_catalog_read(&out->store, &out->catalog);
    return out->error == 0 ? NULL : printable(arena, out->store.reason);
}

void destination_close(struct destination *destination)
{
    backup_catalog_free(&destination->catalog);
    if (destination->store.target != NULL) {
        destination->store.target->ops->free(destination->store.target);
    }
    *destination = (struct destination){0};
}

int destination_lineage_flag(struct cli_call *call, uint64_t *id)
{
    const char *text = cli_string(call, "lineage");
    *id = 0;
    if (!cli_given(call, "lineage") || (gotext_uint(&call->arena, text, 16, 64, id) == NULL && *id != 0)) {
        return CLI_OK;
    }
    return cli_fail(CLI_BAD_ARGS, "--lineage takes the hexadecimal ID that `kedgeutl backup list` shows, not %s",
                    gotext_quoted(&call->arena, text));
}

static int open_for_command(struct cli_call *call, struct destination *destination, const struct backup_lineage **only)
{
    const char *format = cli_string(call, "write-out");
    uint64_t id;
    if (call->arg_count != 1) {
        return cli_fail(CLI_BAD_ARGS, "%s takes one argument: the directory or bucket of --backup-dir",
                        call->command->path);
    }
    if (strcmp(format, "simple") != 0 && strcmp(format, "table") != 0 && strcmp(format, "json") != 0) {
        return cli_fail(CLI_BAD_FEATURE, "%s prints simple, table or json, not %s", call->command->path,
                        gotext_quoted(&call->arena, format));
    }
    int status = destination_lineage_flag(call, &id);
    const char *error = status == CLI_OK ? destination_open(&call->arena, call->args[0], destination) : NULL;
    *only = backup_catalog_lineage(&destination->catalog, id);
    if (status == CLI_OK && error == NULL && id != 0 && *only == NULL) {
        error = backup_no_such_lineage(&call->arena, &destination->catalog, id);
    }
    return error == NULL ? status : cli_fail(CLI_ERROR, "%s", error);
}

int destination_command(struct cli_call *call, int (*run)(struct cli_call *call, struct destination *destination,
                                                          const struct backup_lineage *only, bool json))
{
    struct destination destination = {0};
    const struct backup_lineage *only = NULL;
    int status = open_for_command(call, &destination, &only);
    if (status == CLI_OK) {
        status = run(call, &destination, only, strcmp(cli_string(call, "write-out"), "json") == 0);
        fflush(stdout);
        for (size_t i = 0; i < destination.catalog.unreadable_count; i++) {
            status = cli_fail(CLI_ERROR, "cannot read the manifest %s",
                              printable(&call->arena, destination.catalog.unreadable[i]));
        }
    }
    destination_close(&destination);
    return status;
}

const char *destination_path(struct arena *arena, const char *where, const char *name)
{
    return object_url_is_remote(where) ? object_url_inside(arena, where, name)
                                       : arena_printf(arena, "%s/%s", where, name);
}

const char *destination_of(struct arena *arena, const char *path, const char **name)
{
    if (object_url_is_remote(path)) {
        return object_url_parent(arena, path, name);
    }
    const char *slash = strrchr(path, '/');
    *name = slash == NULL ? path : slash + 1;
    return slash == NULL ? "." : arena_printf(arena, "%.*s", slash == path ? 1 : (int)(slash - path), path);
}

const char *destination_count(struct arena *arena, size_t count, const char *noun)
{
    return arena_printf(arena, "%zu %s%s", count, noun, count == 1 ? "" : "s");
}

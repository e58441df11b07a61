/* backup verify: reads the backups of a destination with their WAL segments, as a restore would. Writes nothing. */
#include "base/text/gojson.h"
#include "cmd/common/printable.h"
#include "cmd/files/destination.h"
#include "cmd/files/identity.h"
#include "cmd/kedgeutl/backup/commands.h"
#include "snapshot/backup/backup_chain.h"
#include <inttypes.h>
#include <stdio.h>

const struct cli_flag commands_backup_verify_flags[] = {
    LINEAGE_FLAG,
    {"backup", 0, CLI_STRING, "", NULL, false, "verify only the backup with this name, and its WAL segments"},
    IDENTITY_FLAG,
    {0},
};

const char commands_backup_verify_about[] =
    "Reads every backup in a directory or bucket, and the WAL segments after it. It checks every page, every checksum, "
    "and\n"
    "that each segment continues the one before it. Without --identity, it compares only the checksums of encrypted "
    "files.\n"
    "The exit status is 1 if anything is corrupt, missing or unreadable. The command changes nothing.";

struct verifying {
    struct arena *arena;
    struct backup_store *store;
    const struct age_keys *keys;
    bool json;
    size_t count, failed;
};

static void print_json(const struct verifying *v, const struct backup_manifest *backup,
                       const struct backup_verified *found, const char *error)
{
    struct buffer out = {0};
    buffer_printf(
        &out, "%s{\"name\":\"%s\",\"lineage\":\"%" PRIx64 "\",\"segments\":%zu,\"notDecrypted\":%zu,\"error\":",
        v->count > 0 ? "," : "{\"backups\":[", backup->name, backup->lineage.id, found->segments, found->encrypted);
    gojson_string(&out, bytes_str(error));
    printf("%.*s}", (int)out.len, (const char *)out.data);
    buffer_free(&out);
}

static void verify_one(struct verifying *v, const struct backup_lineage *lineage, const struct backup_manifest *backup)
{
    struct backup_verified found;
    int error = backup_chain_verify(v->store, lineage, backup, v->keys, NULL, &found);
    if (v->json) {
        print_json(v, backup, &found, error != 0 ? v->store->reason : "");
    } else if (error != 0) {
        printf("FAILED  %s\n", printable(v->arena, v->store->reason));
    } else {
        printf("ok      %s and %s%s\n", backup->name, destination_count(v->arena, found.segments, "WAL segment"),
               found.encrypted > 0 ? " (checksums only: pass --identity to decrypt)" : "");
    }
    fflush(stdout);
    v->count++;
    v->failed += error != 0;
}

static int verify(struct cli_call *call, struct destination *destination, const struct backup_lineage *only, bool json)
{
    const struct backup_catalog *catalog = &destination->catalog;
    const char *name = cli_given(call, "backup") ? cli_string(call, "backup") : NULL;
    const struct backup_lineage *without_backup = NULL;
    struct verifying v = {.arena = &call->arena, .store = &destination->store, .json = json};
    int status = identity_find(call, &v.keys);
    for (size_t i = 0; i < catalog->count && status == CLI_OK; i++) {
        const struct backup_lineage *lineage = &catalog->lineages[i];
        bool wanted = only == NULL || lineage == only;
        without_backup = wanted && name == NULL && lineage->backup_count == 0 ? lineage : without_backup;
        for (size_t k = 0; k < lineage->backup_count && wanted; k++) {
            if (name == NULL || strcmp(name, lineage->backups[k].name) == 0) {
                verify_one(&v, lineage, &lineage->backups[k]);
            }
        }
    }
    if (json && v.count > 0) {
        printf("]}\n");
    }
    fflush(stdout);
    if (status == CLI_OK && without_backup != NULL) {
        status = cli_fail(CLI_ERROR, "lineage %" PRIx64 " has WAL segments but no backup", without_backup->about.id);
    }
    if (status == CLI_OK && v.count == 0) {
        return cli_fail(CLI_ERROR, "%s has no backup%s%s", call->args[0], name != NULL ? " " : "",
                        name != NULL ? name : "");
    }
    return v.failed == 0 ? status
                         : cli_fail(CLI_ERROR, "%zu of %s failed verification", v.failed,
                                    destination_count(&call->arena, v.count, "backup"));
}

int commands_backup_verify(struct cli_call *call)
{
    return destination_command(call, verify);
}

/* Builds the recovery instructions that startup errors include. */
#include "server/cluster/advice.h"

#include "base/text/shell.h"
#include "server/migrate/convert.h"
#include <inttypes.h>

const char *advice_rejoin(struct arena *arena, const struct config *c, uint64_t id)
{
    const char *forget = id == 0 ? "" : arena_printf(arena, "`kedgectl member remove %" PRIx64 "` and ", id);
    return arena_printf(
        arena,
        "run %s`kedgectl member add %s --peer-urls=%s` against another member, then start this one with an empty data "
        "directory, `--initial-cluster-state=existing`, and the --initial-cluster that was printed",
        forget, shell_quote(arena, c->name), shell_quote(arena, url_list_text(arena, &c->initial_advertise_peer_urls)));
}

static const char *restored_dir(struct arena *arena, const struct config *c)
{
    return arena_printf(arena, "%s.restored", c->data_dir);
}

bool advice_uses_config_file(const struct config *c)
{
    return c->config_file != NULL && *c->config_file != '\0' && c->self_heal != SELF_HEAL_OFF && *c->data_dir == '/';
}

/* `kedgeutl restore` cannot read etcd's own database, which has no checksum. */
static bool restores_in_place(const struct config *c, const char *file)
{
    return advice_uses_config_file(c) && (file == NULL || file == c->data_dir || !convert_is_needed(file));
}

static const char *in_place_command(struct arena *arena, const struct config *c, const char *file,
                                    const char *source_flag)
{
    const bool of_backups = file == c->backup_dir || (file == NULL && *c->backup_dir != '\0');
    return arena_printf(arena, "kedgeutl restore --require-majority --config-file=%s%s%s%s%s",
                        shell_quote(arena, c->config_file), of_backups ? "" : " ",
                        of_backups     ? ""
                        : file == NULL ? "BACKUP"
                                       : shell_quote(arena, file),
                        source_flag, of_backups && *c->backup_encrypt != '\0' ? " --identity=KEY_FILE" : "");
}

/* Passes all identity flags to `snapshot restore`, so that the restored member keeps its name and URLs. */
const char *advice_restore_command(struct arena *arena, const struct config *c, const char *file)
{
    const char *data_dir = restored_dir(arena, c);
    const char *source_flag = "";
    if (file == c->data_dir && *c->wal_dir != '\0') {
        source_flag = arena_printf(arena, " --source-wal-dir=%s", shell_quote(arena, c->wal_dir));
    } else if (file != NULL && file != c->data_dir && convert_is_needed(file)) {
        source_flag = " --skip-hash-check"; /* etcd's own database has no checksum */
    }
    if (restores_in_place(c, file)) {
        return in_place_command(arena, c, file, source_flag);
    }
    bool token = strcmp(c->initial_cluster_token, "etcd-cluster") != 0;
    return arena_printf(arena,
                        "kedgeutl snapshot restore %s%s --data-dir=%s --name=%s --initial-cluster=%s "
                        "--initial-advertise-peer-urls=%s%s%s",
                        file == NULL ? "BACKUP" : shell_quote(arena, file), source_flag, shell_quote(arena, data_dir),
                        shell_quote(arena, c->name),
                        shell_quote(arena, config_members_text(arena, c->initial_members, c->initial_member_count)),
                        shell_quote(arena, url_list_text(arena, &c->initial_advertise_peer_urls)),
                        token ? " --initial-cluster-token=" : "",
                        token ? shell_quote(arena, c->initial_cluster_token) : "");
}

/* A configuration file overrides --data-dir, and a service may be confined to its data directory, so move the data. */
static const char *use_restored(struct arena *arena, const struct config *c)
{
    const char *restored = shell_quote(arena, restored_dir(arena, c));
    if (c->config_file == NULL || *c->config_file == '\0') {
        return arena_printf(arena, "start with `--data-dir=%s`%s", restored,
                            *c->wal_dir != '\0' ? " and without --wal-dir" : "");
    }
    return arena_printf(arena,
                        "stop the member, move the directory member in %s aside, put %s/member in its place with the "
                        "same owner, and start it%s",
                        shell_quote(arena, c->data_dir), restored, *c->wal_dir != '\0' ? " without wal-dir" : "");
}

const char *advice_restore(struct arena *arena, const struct config *c, const char *file)
{
    const char *check =
        file != NULL && *c->backup_dir != '\0' ? "; first check whether the backup directory has later writes" : "";
    if (restores_in_place(c, file)) {
        return arena_printf(arena, "stop all members, %s `%s` on this host, and start this member%s%s",
                            file == NULL ? "restore a backup with" : "rebuild the cluster from this member's data with",
                            advice_restore_command(arena, c, file),
                            c->initial_member_count > 1 ? " and then the others" : "", check);
    }
    return arena_printf(
        arena, "%s `%s`%s, then %s%s",
        file == NULL ? "restore a backup with" : "rebuild the data directory from this member's data with",
        advice_restore_command(arena, c, file),
        c->initial_member_count > 1 ? ", do the same on every other member with a copy of the same source" : "",
        use_restored(arena, c), check);
}

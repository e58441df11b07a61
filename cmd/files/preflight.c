/* Checks an etcd member's command line and data directory. */
#include "cmd/files/preflight.h"

#include "server/config/flags.h"
#include "server/migrate/convert_v2.h"
#include <errno.h>
#include <sys/statvfs.h>
#include <unistd.h>

void preflight_flags(struct arena *arena, int argc, char **argv, bool local, struct preflight_flags *out)
{
    struct config c = {0};
    struct flags_given given = {.set = arena_zalloc(&c.arena, flag_count)};
    log_configure(LOG_FATAL, LOG_JSON); /* the server's warnings are not part of the result */
    flags_set_defaults(&c, true);
    struct string_list errors = flags_parse_all(&c, argc, argv, &given);
    bool unread = *c.config_file != '\0' && !(local && *c.config_file == '/' && access(c.config_file, R_OK) == 0);
    *out = (struct preflight_flags){.refusals = arena_alloc(arena, (errors.count + 1) * sizeof *out->refusals),
                                    .unread_file = unread ? arena_printf(arena, "%s", c.config_file) : NULL};
    const char *last = unread ? NULL : config_dry_run(&c, &given);
    if (last != NULL && !given.file) {
        last = arena_printf(arena, "%s (judged without its environment variables)", last);
    }
    for (size_t i = 0; i < errors.count + (last != NULL); i++) {
        char *text = arena_printf(arena, "%s", i < errors.count ? errors.items[i] : last);
        flags_hide_in_text(text);
        out->refusals[out->refusal_count++] = text;
    }
    config_free(&c);
}

const char *preflight_directory(struct arena *arena, const char *data_dir, const char *wal_dir,
                                struct preflight_directory *out)
{
    const char *snap_dir = arena_printf(arena, "%s/member/snap", data_dir);
    struct statvfs disk;
    struct convert_v2 found;
    if (statvfs(snap_dir, &disk) != 0) {
        return arena_printf(arena, "%s: %s", snap_dir, strerror(errno));
    }
    wal_dir = *wal_dir != '\0' ? wal_dir : arena_printf(arena, "%s/member/wal", data_dir);
    const char *error = convert_v2_find(snap_dir, wal_dir, arena, &found);
    *out = (struct preflight_directory){.member_id = found.member_id,
                                        .free_bytes = (uint64_t)disk.f_bavail * disk.f_frsize,
                                        .v2_keys = found.keys.count == 0 ? NULL : v2_keys_summary(&found.keys, arena),
                                        .v2_unread = found.incomplete};
    v2_keys_free(&found.keys);
    return error;
}

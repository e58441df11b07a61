/* make-old-member: writes the data directory of one founder of an old cluster, for tests/harness/old.py. */
#include "base/check.h"
#include "chaos/old/old_member.h"
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

/* How far below the boundary the counters start. The first election takes the term to the last value below it, so the
 * second one crosses. Most tests write enough to take the index and the revision across. */
enum { ENTRIES_LEFT = 12, TERMS_LEFT = 2, REVISIONS_LEFT = 4 };

enum { ARG_DATA_DIR = 1, ARG_NAME, ARG_TOKEN, ARG_MEMBERS };

int main(int argc, char **argv)
{
    if (argc <= ARG_MEMBERS || (argc - ARG_MEMBERS) % 2 != 0) {
        fprintf(stderr, "usage: make-old-member DATA_DIR NAME TOKEN FOUNDER PEER_URL [FOUNDER PEER_URL]...\n");
        return 2;
    }
    struct arena arena = {0};
    const size_t count = (size_t)(argc - ARG_MEMBERS) / 2;
    struct snapshot_restore_member *members = arena_alloc(&arena, count * sizeof *members);
    for (size_t i = 0; i < count; i++) {
        const char *const *pair = (const char *const *)argv + ARG_MEMBERS + 2 * i;
        members[i] = (struct snapshot_restore_member){pair[0], pair + 1, 1};
    }
    struct old_member old = {
        .name = argv[ARG_NAME],
        .token = argv[ARG_TOKEN],
        .members = members,
        .member_count = count,
        .counters = old_counters_below(ENTRIES_LEFT, TERMS_LEFT, REVISIONS_LEFT),
        .now_s = time(NULL),
        .wal = {.fs = wal_fs_posix(), .dir = arena_printf(&arena, "%s/member/wal", argv[ARG_DATA_DIR])},
        .data_dir = argv[ARG_DATA_DIR]};
    char *snap_dir = old_member_make_snap_dir(old.wal.fs, old.data_dir);
    const struct backend_lmdb_config file = {.path = arena_printf(&arena, "%s/db", snap_dir)};
    char *reason = NULL;
    CHECK(backend_open_lmdb(&file, &old.backend, &reason) == 0, "%s", reason);
    old_member_make(&old);
    backend_close(old.backend);
    free(snap_dir);
    arena_free(&arena);
    return 0;
}

/* What the archived log costs a put, without a server: `archive FOLDER [ENTRIES [VALUE_BYTES [same|random]]]`. Writes a log
 * of so many puts into the folder, brings it into a target beside it as a member does, and prints CPU an entry. */
#include "base/check.h"
#include "base/error.h"
#include "base/random.h"
#include "snapshot/backup/backup_archive.h"
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>

enum { SAVED_AT_ONCE = 500, AROUND = 70 }; /* what a put has beside its value */

static double seconds(struct timeval t)
{
    return (double)t.tv_sec + (double)t.tv_usec / 1e6;
}

static struct wal *fill(const char *folder, uint64_t entries, size_t value_bytes, bool random_values)
{
    const struct wal_config config = {.fs = wal_fs_posix(), .dir = folder};
    struct raft_entry batch[SAVED_AT_ONCE];
    struct random random;
    struct wal *wal;
    char *reason = NULL;
    random_seed(&random, 1);
    CHECK(wal_create(&config, (struct wal_metadata){7, 1}, NULL, 0, NULL, &wal, &reason) == 0, "%s", reason);
    for (uint64_t index = 0; index < entries;) {
        size_t count = 0;
        for (; count < SAVED_AT_ONCE && index < entries; count++) {
            struct shared *data = shared_new(AROUND + value_bytes);
            memset(data->data, 'v', data->len);
            snprintf((char *)data->data, AROUND, "/registry/bench/%016llu",
                     (unsigned long long)(index * 7919 % entries));
            for (size_t at = AROUND; random_values && at + 8 <= data->len; at += 8) {
                put_le64(data->data + at, random_next(&random));
            }
            batch[count] = (struct raft_entry){.index = ++index, .term = 1, .data = data};
        }
        const struct raft_hard_state state = {.term = 1, .commit = index};
        CHECK(wal_save(wal, batch, count, &state) == 0 && wal_sync(wal) == 0, "%s", wal_reason(wal));
        for (size_t i = 0; i < count; i++) {
            shared_unref(batch[i].data);
        }
    }
    return wal;
}

static void archive(struct wal *wal, const char *target, uint64_t entries)
{
    struct backup_store store = {.target = backup_target_new(target, "")};
    struct backup_archive work = {
        .store = &store, .wal = wal, .member_id = 7, .cluster_id = 1, .lineage = 1, .last = {1, 1}};
    const struct backup_moment end = {.time_s = 1, .index = entries, .revision = (int64_t)entries};
    struct rusage before, after;
    uint64_t pieces = 0;
    getrusage(RUSAGE_THREAD, &before);
    for (; work.last.index < entries; pieces++) {
        CHECK(backup_archive_write(&work, &end, 1) == 0 && work.need == BACKUP_NEED_NONE, "%s%s", store.reason,
              work.why);
    }
    getrusage(RUSAGE_THREAD, &after);
    double user = seconds(after.ru_utime) - seconds(before.ru_utime);
    double system = seconds(after.ru_stime) - seconds(before.ru_stime);
    printf("%llu entries in %llu pieces: %.3f us an entry (%.3f program, %.3f kernel)\n", (unsigned long long)entries,
           (unsigned long long)pieces, (user + system) * 1e6 / (double)entries, user * 1e6 / (double)entries,
           system * 1e6 / (double)entries);
    backup_archive_free(&work);
    store.target->ops->free(store.target);
}

int main(int argc, char **argv)
{
    CHECK(argc > 1, "archive FOLDER [ENTRIES [VALUE_BYTES [same|random]]]");
    uint64_t entries = argc > 2 ? strtoull(argv[2], NULL, 10) : 1000000;
    size_t value_bytes = argc > 3 ? strtoull(argv[3], NULL, 10) : 256;
    char *log = mem_printf("%s/log", argv[1]), *target = mem_printf("%s/target", argv[1]);
    CHECK(mkdir(target, 0700) == 0, "%s must be an empty folder", argv[1]);
    struct wal *wal = fill(log, entries, value_bytes, argc <= 4 || strcmp(argv[4], "random") == 0);
    archive(wal, target, entries);
    wal_close(wal);
    free(log);
    free(target);
    return 0;
}

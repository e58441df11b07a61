/* Several writers share one destination: two clusters that may crash at any step, a CronJob and a user's script. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/error.h"
#include "base/random.h"
#include "snapshot/backup/backup_retain.h"
#include "tests/support/snapshot_sample.h"
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define NOON INT64_C(1795435200)
#define HOUR_S INT64_C(3600)

enum { SEEDS = 8, STEPS = 40, MAX_FILES = 512, CRASHED = 9, ENTRIES = 10 };
enum writer { CLUSTER_A, CLUSTER_B, CRONJOB, SCRIPT, WRITERS };

struct file {
    char name[256];
    enum writer writer;
    int64_t step;
    bool exists;
};

struct world {
    char directory[64];
    bool like_bucket; /* names identify their writers */
    struct backup_policy keep;
    int64_t step, now_s; /* the step is also the revision, so that the names of all writers look alike */
    struct file files[MAX_FILES];
    size_t count;
};

static struct buffer snapshot;
static struct snapshot_status status;

/* --- a target that fails ------------------------------------------------------------------------------------------ */

static const struct backup_target_ops *real;
static int calls_left;            /* the process exits at this call; negative = never */
static const char *locked = "\n"; /* a file whose name contains this cannot be removed */

static void may_crash(void)
{
    if (calls_left-- == 0) {
        _exit(CRASHED);
    }
}

static int crashing_put(struct backup_target *target, const char *name, struct bytes content)
{
    may_crash();
    return real->put(target, name, content);
}

static int crashing_commit(struct backup_target *target)
{
    may_crash();
    return real->commit(target);
}

static int crashing_remove(struct backup_target *target, const char *name)
{
    may_crash();
    if (strstr(name, locked) != NULL) {
        snprintf(target->reason, sizeof target->reason, "could not remove %s", name);
        return ERR_IO;
    }
    return real->remove(target, name);
}

/* --- the writers -------------------------------------------------------------------------------------------------- */

static void put_file(const struct world *w, const char *name)
{
    char *path = mem_printf("%s/%s", w->directory, name);
    int fd = open(path, O_CREAT | O_WRONLY | O_TRUNC, 0600);
    CHECK(fd >= 0);
    close(fd);
    free(path);
}

/* Archives the step's entries, takes a backup and applies retention. Returns the result of retention. */
static int run_member(const struct world *w, enum writer cluster, struct backup_store *store)
{
    const uint64_t cluster_id = 0xc0 + cluster, lineage = 0x10 + cluster, index = (uint64_t)w->step * ENTRIES;
    const int64_t revision = status.revision + w->step;
    struct backup_segment segment = {.cluster_id = cluster_id,
                                     .lineage = lineage,
                                     .first = index - ENTRIES + 1,
                                     .last = {index, 1},
                                     .revision = revision,
                                     .time_s = w->now_s};
    backup_segment_name(&segment);
    put_file(w, segment.name);
    struct backup_writer writer = {.store = store,
                                   .manifest = {.time_s = w->now_s,
                                                .revision = revision,
                                                .index = index,
                                                .member_id = 7,
                                                .cluster_id = cluster_id,
                                                .lineage = {.id = lineage, .origin = KV_LINEAGE_BOOTSTRAP}}};
    CHECK(backup_writer_begin(&writer) == 0 && backup_writer_write(&writer, buffer_bytes(&snapshot)) == 0);
    CHECK(backup_writer_finish(&writer, NULL) == 0 && backup_writer_commit(&writer) == 0);
    struct backup_catalog catalog;
    struct backup_removal removal = {0};
    CHECK(backup_catalog_read(store, &catalog) == 0);
    int error = backup_retain(store, &catalog, backup_catalog_lineage(&catalog, lineage), &w->keep, w->now_s, &removal);
    CHECK(error == 0 || strstr(store->reason, locked) != NULL, "the error must name the file");
    backup_catalog_free(&catalog);
    return error;
}

/* Returns 0, CRASHED, or 1 if retention failed. */
static int run_cluster(const struct world *w, enum writer cluster, int crash_at)
{
    pid_t child = fork();
    if (child == 0) {
        struct backup_store store = {.target = backup_directory_new(w->directory)};
        struct backup_target_ops ops = *store.target->ops;
        real = store.target->ops;
        ops.put = crashing_put;
        ops.commit = crashing_commit;
        ops.remove = crashing_remove;
        store.target->ops = &ops;
        store.target->overwrites = w->like_bucket;
        calls_left = crash_at;
        _exit(run_member(w, cluster, &store) != 0);
    }
    int result;
    assert_int_equal(waitpid(child, &result, 0), child);
    assert_true(WIFEXITED(result));
    return WEXITSTATUS(result);
}

static void save_snapshot(const struct world *w, enum writer writer)
{
    static const char *const script_names[][2] = {{"", ".db"},       {"", ".db.zst"},       {"", ".db.part"},
                                                  {".", ".db.part"}, {"", "-m0123abcd.db"}, {"", ".db.claim-x"}};
    const char *const *around = script_names[writer == CRONJOB ? 0 : w->step % 6];
    char time[BACKUP_TIME_BYTES];
    backup_time_print(w->now_s, time);
    char *name = mem_printf("%skedge-%s-r%lld%s", around[0], time, (long long)status.revision + w->step, around[1]);
    put_file(w, name);
    free(name);
}

/* --- the checks --------------------------------------------------------------------------------------------------- */

/* Notes the files that a writer has just created, and checks those that it has removed. */
static void observe(struct world *w, enum writer writer)
{
    bool seen[MAX_FILES] = {0};
    DIR *stream = opendir(w->directory);
    assert_non_null(stream);
    for (struct dirent *entry; (entry = readdir(stream)) != NULL;) {
        if (strstr(entry->d_name, "kedge-") == NULL) {
            continue;
        }
        size_t at = 0;
        while (at < w->count && strcmp(w->files[at].name, entry->d_name) != 0) {
            at++;
        }
        if (at == w->count) {
            assert_true(w->count < MAX_FILES);
            w->files[w->count++] = (struct file){.writer = writer, .step = w->step};
            snprintf(w->files[at].name, sizeof w->files[at].name, "%s", entry->d_name);
        }
        seen[at] = true;
    }
    closedir(stream);
    for (size_t i = 0; i < w->count; i++) {
        struct file *file = &w->files[i];
        if (file->exists && !seen[i] && file->writer != writer) {
            fail_msg("%s: writer %d removed %s of writer %d", w->directory, writer, file->name, file->writer);
        }
        file->exists = seen[i];
    }
}

static size_t count_files(const struct world *w, enum writer writer)
{
    size_t count = 0;
    for (size_t i = 0; i < w->count; i++) {
        count += w->files[i].writer == writer && w->files[i].exists;
    }
    return count;
}

/* The last backups that were finished must exist, with all the WAL after them. Returns the number of those files. */
static size_t check_promise(const struct world *w, enum writer cluster)
{
    bool is_kept[STEPS + WRITERS] = {0};
    int64_t oldest = 0;
    for (size_t i = w->count, left = w->keep.count[BACKUP_LAST]; i-- > 0 && left > 0;) {
        if (w->files[i].writer == cluster && backup_name_is_manifest(w->files[i].name)) {
            oldest = w->files[i].step;
            is_kept[oldest] = true;
            left--;
        }
    }
    size_t promised = 0;
    for (size_t i = 0; i < w->count; i++) {
        const struct file *file = &w->files[i];
        int64_t time_s;
        bool is_backup = backup_name_is_manifest(file->name) || backup_name_parse(file->name, &time_s);
        bool is_segment = strstr(file->name, "-log-") != NULL;
        if (file->writer == cluster && ((is_backup && is_kept[file->step]) || (is_segment && file->step > oldest))) {
            if (!file->exists) {
                fail_msg("%s: %s is gone", w->directory, file->name);
            }
            promised++;
        }
    }
    return promised;
}

static struct world *world_new(const char *keep)
{
    struct arena arena = {0};
    struct world *w = mem_alloc(sizeof *w);
    *w = (struct world){.directory = "/tmp/kedge-retain.XXXXXX", .now_s = NOON};
    assert_non_null(mkdtemp(w->directory));
    assert_null(backup_policy_parse(&arena, keep, &w->keep));
    arena_free(&arena);
    return w;
}

static void world_free(struct world *w)
{
    char *command = mem_printf("rm -rf %s", w->directory);
    assert_int_equal(system(command), 0);
    free(command);
    free(w);
}

static int step(struct world *w, enum writer writer, int64_t after_s, int crash_at)
{
    int result = 0;
    w->step++;
    w->now_s += after_s;
    if (writer <= CLUSTER_B) {
        result = run_cluster(w, writer, crash_at);
    } else {
        save_snapshot(w, writer);
    }
    observe(w, writer);
    return result;
}

/* The file that a step wrote, by a part of its name. */
static const struct file *file_of(const struct world *w, int64_t at_step, const char *part)
{
    size_t at = 0;
    while (w->files[at].step != at_step || strstr(w->files[at].name, part) == NULL) {
        CHECK(++at < w->count);
    }
    return &w->files[at];
}

/* --- the tests ---------------------------------------------------------------------------------------------------- */

static void test_each_writer_removes_only_its_own_files_and_keeps_what_it_promises(void **state)
{
    (void)state;
    unsigned crashes = 0;
    for (unsigned seed = 0; seed < SEEDS; seed++) {
        struct random random;
        random_seed(&random, seed);
        struct world *w = world_new(seed % 3 == 0 ? "1" : "3");
        w->like_bucket = seed % 4 == 3;
        while (w->step < STEPS) {
            enum writer writer = (enum writer)random_below(&random, WRITERS);
            writer = writer == CLUSTER_B && seed % 2 == 0 ? CLUSTER_A : writer; /* often, there is one cluster */
            int64_t after_s = 1 + (int64_t)random_below(&random, 12 * HOUR_S);
            int result = step(w, writer, after_s, (int)random_below(&random, 14));
            assert_true(result == 0 || result == CRASHED);
            crashes += result == CRASHED;
            check_promise(w, CLUSTER_A);
            check_promise(w, CLUSTER_B);
        }
        for (enum writer cluster = CLUSTER_A; cluster <= CLUSTER_B; cluster++) { /* nothing that crashes left stays */
            assert_int_equal(step(w, cluster, 25 * HOUR_S, -1), 0);
            assert_int_equal(count_files(w, cluster), check_promise(w, cluster));
        }
        world_free(w);
    }
    assert_true(crashes >= SEEDS);
}

static void test_an_unreadable_manifest_keeps_only_the_wal_that_its_backup_may_need(void **state)
{
    (void)state;
    struct world *w = world_new("2");
    assert_int_equal(step(w, CLUSTER_A, HOUR_S, -1), 0);
    assert_int_equal(step(w, CLUSTER_A, HOUR_S, -1), 0);
    put_file(w, file_of(w, 2, ".json")->name);
    while (w->step < 10) {
        assert_int_equal(step(w, CLUSTER_A, 25 * HOUR_S, -1), 0);
    }
    assert_true(file_of(w, 2, ".json")->exists && file_of(w, 2, ".db")->exists && file_of(w, 3, "-log-")->exists);
    for (int64_t at = 4; at <= 10; at++) {
        assert_int_equal(file_of(w, at, "-log-")->exists, at == 10);
    }
    world_free(w);
}

static void test_a_file_that_cannot_be_removed_stops_nothing_else(void **state)
{
    (void)state;
    static const char *const parts[] = {"-log-", ".json", ".db"};
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        struct world *w = world_new("2");
        assert_int_equal(step(w, CLUSTER_A, HOUR_S, -1), 0);
        assert_int_equal(step(w, CLUSTER_A, HOUR_S, -1), 0);
        locked = file_of(w, 2, parts[i])->name;
        while (w->step < 8) {
            int result = step(w, CLUSTER_A, 25 * HOUR_S, -1);
            assert_true(result == 1 || w->step == 3);
        }
        assert_in_range(count_files(w, CLUSTER_A) - check_promise(w, CLUSTER_A), 1, 2);
        locked = "\n";
        assert_int_equal(step(w, CLUSTER_A, HOUR_S, -1), 0);
        assert_int_equal(count_files(w, CLUSTER_A), check_promise(w, CLUSTER_A));
        world_free(w);
    }
}

static void test_the_wal_limit_removes_segments_but_no_backups(void **state)
{
    (void)state;
    struct world *w = world_new("all,wal=60h");
    while (w->step < 8) {
        assert_int_equal(step(w, CLUSTER_A, 24 * HOUR_S, -1), 0);
    }
    for (int64_t at = 2; at <= 8; at++) { /* the limit lies between the backups of steps 5 and 6 */
        assert_true(file_of(w, at, ".json")->exists && file_of(w, at, ".db")->exists);
        assert_int_equal(file_of(w, at, "-log-")->exists, at > 5);
    }
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_writer_removes_only_its_own_files_and_keeps_what_it_promises),
        cmocka_unit_test(test_an_unreadable_manifest_keeps_only_the_wal_that_its_backup_may_need),
        cmocka_unit_test(test_a_file_that_cannot_be_removed_stops_nothing_else),
        cmocka_unit_test(test_the_wal_limit_removes_segments_but_no_backups),
    };
    const char *reason;
    sample_unpack("tests/data/etcd/snapshot.db.gz", &snapshot);
    CHECK(sample_status(buffer_bytes(&snapshot), &status, &reason) == 0);
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* The code that walks a whole lineage: it agrees with definitions that compare every backup with every segment, but reads
 * each only a few times. */
#include "base/check.h"
#include "base/random.h"
#include "snapshot/backup/backup_legacy.h"
#include "snapshot/backup/backup_plan.h"
#include "snapshot/backup/backup_proof.h"
#include "snapshot/backup/backup_retain.h"
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

enum { SEEDS = 20000, MAX_BACKUPS = 8, MAX_SEGMENTS = 16, CLUSTER = 0xc1 };

/* --- random histories --------------------------------------------------------------------------------------------- */

struct history {
    struct backup_removal removal; /* must be the first field */
    struct random random;
    struct backup_manifest backups[MAX_BACKUPS];
    struct backup_segment segments[MAX_SEGMENTS];
    bool backup_removed[MAX_BACKUPS], segment_removed[MAX_SEGMENTS];
    struct backup_lineage lineage;
};

#define EXPECT(got, wanted) expect(seed, #got, (long long)(got), (long long)(wanted))

static void expect(unsigned seed, const char *what, long long got, long long wanted)
{
    if (got != wanted) {
        fail_msg("seed %u: %s is %lld, expected %lld", seed, what, got, wanted);
    }
}

static unsigned below(struct history *h, unsigned bound)
{
    return (unsigned)random_below(&h->random, bound);
}

/* Small numbers make ties, overlaps and gaps common. With odd seeds, even the backups' indexes are out of order. */
static void draw(struct history *h, unsigned seed)
{
    *h = (struct history){.lineage = {.backups = h->backups, .segments = h->segments}};
    random_seed(&h->random, seed);
    h->lineage.backup_count = below(h, MAX_BACKUPS + 1);
    h->lineage.segment_count = below(h, MAX_SEGMENTS + 1);
    for (size_t i = h->lineage.backup_count, index = 0; i-- > 0;) {
        struct backup_manifest *backup = &h->backups[i];
        backup->index = index = seed % 2 == 1 ? below(h, 30) : index + below(h, 8);
        backup->revision = (int64_t)(h->lineage.backup_count - i);
        backup->time_s = below(h, 12) * 1000L;
        backup->state_s = index == 0 ? 0 : backup->time_s + below(h, 4);
        backup->damage[0] = below(h, 6) == 0 ? 'x' : '\0';
        backup->cluster_id = CLUSTER;
        backup_manifest_set_name(backup);
    }
    for (size_t i = 0, first = 1; i < h->lineage.segment_count; i++) {
        struct backup_segment *segment = &h->segments[i];
        segment->first = first += below(h, 5);
        segment->last.index = first + below(h, 6);
        segment->revision = below(h, 12);
        segment->time_s = below(h, 12) * 1000L;
        segment->cluster_id = CLUSTER;
        segment->legacy = true;
    }
}

static int64_t later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static void expect_reach(unsigned seed, const struct backup_lineage *l, const struct backup_manifest *backup)
{
    const struct backup_reach reach = backup_reach(l, backup);
    struct backup_point end = {backup->index, backup->revision, backup_manifest_state_s(backup)};
    size_t count = 0;
    for (size_t i = 0; i < l->segment_count && backup->index > 0; i++) {
        const struct backup_segment *s = &l->segments[i];
        if (s->last.index > end.index && s->first <= end.index + 1) {
            end = (struct backup_point){s->last.index, later(end.revision, s->revision), later(end.time_s, s->time_s)};
            EXPECT(count < reach.count ? reach.segments[count] - l->segments : -1, i);
            count++;
        }
    }
    for (size_t i = 0; i < l->backup_count && backup->index > 0; i++) {
        if (l->backups[i].index >= backup->index && l->backups[i].index <= end.index) {
            end.time_s = later(end.time_s, l->backups[i].state_s - 1);
        }
    }
    EXPECT(reach.count, count);
    EXPECT(reach.end.index, end.index);
    EXPECT(reach.end.revision, end.revision);
    EXPECT(reach.end.time_s, end.time_s);
}

static void expect_missing(unsigned seed, const struct backup_lineage *l, const struct backup_manifest *backup)
{
    const struct backup_reach reach = backup_reach(l, backup);
    uint64_t next_backup = UINT64_MAX, last = 0;
    for (size_t i = 0; l->backups[i].index > backup->index; i++) {
        next_backup = l->backups[i].index;
    }
    for (size_t i = 0; i < l->segment_count && backup->index > 0 && last == 0; i++) {
        if (l->segments[i].first > reach.end.index + 1 && l->segments[i].last.index <= next_backup) {
            last = l->segments[i].first - 1;
        }
    }
    EXPECT(reach.missing_first, last == 0 ? 0 : reach.end.index + 1);
    EXPECT(reach.missing_last, last);
}

static void test_each_backup_reaches_as_far_as_a_replay(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < SEEDS; seed++) {
        struct arena arena = {0};
        struct history h;
        struct backup_lineage *l = &h.lineage;
        draw(&h, seed);
        l->reaches = backup_reach_all(&arena, l->backups, l->backup_count, l->segments, l->segment_count);
        for (size_t i = 0; i < l->backup_count; i++) {
            expect_reach(seed, l, &l->backups[i]);
            expect_missing(seed, l, &l->backups[i]);
        }
        arena_free(&arena);
    }
}

static void removed(struct backup_removal *removal, const char *name)
{
    struct history *h = (struct history *)removal;
    for (size_t i = 0; i < MAX_BACKUPS; i++) {
        h->backup_removed[i] |= name == h->backups[i].name;
    }
    for (size_t i = 0; i < MAX_SEGMENTS; i++) {
        h->segment_removed[i] |= name == h->segments[i].name;
    }
}

static bool is_needed(const struct history *h, const struct backup_segment *segment)
{
    uint64_t next = UINT64_MAX, index = UINT64_MAX;
    for (size_t i = 0; i < h->lineage.backup_count && h->backups[i].index > 0; i++) {
        next = h->backups[i].index < index ? index : next;
        index = h->backups[i].index;
        if (!h->backup_removed[i] && segment->last.index > index && segment->first <= next) {
            return true;
        }
    }
    return index == UINT64_MAX;
}

static void test_retention_keeps_exactly_the_segments_after_kept_backups(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < SEEDS; seed++) {
        struct history h;
        draw(&h, seed);
        const struct backup_policy keep = {.count[BACKUP_HOURLY] = below(&h, MAX_BACKUPS)};
        h.removal = (struct backup_removal){.dry_run = true, .removed = removed};
        EXPECT(backup_retain(NULL, &(struct backup_catalog){0}, &h.lineage, &keep, 0, &h.removal), 0);
        for (size_t i = 0; i < h.lineage.segment_count; i++) {
            EXPECT(h.segment_removed[i], !is_needed(&h, &h.segments[i]));
        }
    }
}

static bool is_behind(const struct history *h, const struct backup_manifest *b, const struct backup_manifest *previous)
{
    bool behind = b->index < previous->index;
    for (size_t i = 0; i < h->lineage.segment_count; i++) {
        const struct backup_segment *s = &h->segments[i];
        const bool contradicts = b->index < s->first && b->revision > s->revision;
        const bool ahead = b->index < s->last.index && s->time_s + 2 < b->time_s;
        behind |= s->time_s >= previous->time_s && s->time_s < b->time_s && (contradicts || ahead);
    }
    return behind && b->index != 0;
}

static void test_old_files_start_a_lineage_where_a_backup_is_behind(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < SEEDS; seed++) {
        struct history h;
        draw(&h, seed);
        for (size_t i = 0; i < h.lineage.backup_count; i++) {
            h.backups[i].revision = (int64_t)i; /* falling revisions would decide before the archive does */
        }
        backup_legacy_assign(h.backups, h.lineage.backup_count, h.segments, h.lineage.segment_count);
        for (size_t i = 1; i < h.lineage.backup_count; i++) {
            EXPECT(h.backups[i].lineage.id != h.backups[i - 1].lineage.id,
                   is_behind(&h, &h.backups[i], &h.backups[i - 1]));
        }
        for (size_t i = 0; i < h.lineage.segment_count; i++) {
            size_t k = 0;
            while (k + 1 < h.lineage.backup_count && h.backups[k + 1].time_s <= h.segments[i].time_s) {
                k++;
            }
            EXPECT(h.segments[i].lineage, h.lineage.backup_count > 0 ? h.backups[k].lineage.id : CLUSTER);
        }
    }
}

/* --- counting reads ----------------------------------------------------------------------------------------------- */

enum { BACKUPS = 400, SEGMENTS_EACH = 16, SEGMENTS = BACKUPS * SEGMENTS_EACH, OPEN_PAGES = 8, MAX_PASSES = 20 };

/* Only the pages that were opened last are accessible, so every pass over the files faults once for each page. That
 * counts the reads of any loop, without a counter in the code under test. */
static struct files {
    struct backup_manifest backups[BACKUPS];
    struct backup_segment segments[SEGMENTS];
} * files;
static char *open_pages[OPEN_PAGES];
static size_t page_bytes;
static volatile size_t faults;

static void open_page(int number, siginfo_t *info, void *context)
{
    (void)number, (void)context;
    const size_t offset = (uintptr_t)info->si_addr - (uintptr_t)files;
    char **page = &open_pages[faults++ % OPEN_PAGES];
    CHECK(offset < sizeof *files);
    CHECK(*page == NULL || mprotect(*page, page_bytes, PROT_NONE) == 0);
    *page = (char *)files + offset - offset % page_bytes;
    CHECK(mprotect(*page, page_bytes, PROT_READ | PROT_WRITE) == 0);
}

/* Creates a history without gaps, with one entry in each second and segment. cmocka restores the signal's handler. */
static void start_counting(bool newest_first)
{
    page_bytes = (size_t)sysconf(_SC_PAGESIZE);
    files = mmap(NULL, sizeof *files, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    assert_true(files != MAP_FAILED);
    for (unsigned i = 0; i < BACKUPS; i++) {
        const unsigned at = 1 + (newest_first ? BACKUPS - 1 - i : i) * SEGMENTS_EACH;
        files->backups[i] =
            (struct backup_manifest){.cluster_id = CLUSTER, .index = at, .revision = at, .time_s = at, .state_s = at};
    }
    for (unsigned i = 0, at = 2; i < SEGMENTS; i++, at++) {
        files->segments[i] = (struct backup_segment){
            .cluster_id = CLUSTER, .first = at, .last.index = at, .revision = at, .time_s = at, .legacy = true};
    }
    memset(open_pages, 0, sizeof open_pages);
    assert_int_equal(sigaction(SIGSEGV, &(struct sigaction){.sa_sigaction = open_page, .sa_flags = SA_SIGINFO}, NULL),
                     0);
    assert_int_equal(mprotect(files, sizeof *files, PROT_NONE), 0);
}

static void expect_few_passes(const char *what)
{
    const size_t pages = sizeof *files / page_bytes, read = faults;
    faults = 0;
    if (read == 0 || read > MAX_PASSES * pages) {
        fail_msg("%s read %zu pages, expected 1 to %zu", what, read, MAX_PASSES * pages);
    }
}

static void test_a_long_history_takes_few_passes(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct backup_span spans[BACKUPS];
    struct backup_plan plan;
    start_counting(true);
    struct backup_lineage l = {
        .backups = files->backups, .backup_count = BACKUPS, .segments = files->segments, .segment_count = SEGMENTS};
    l.reaches = backup_reach_all(&arena, l.backups, BACKUPS, l.segments, SEGMENTS);
    assert_int_equal(backup_spans(&l, spans), 1);
    expect_few_passes("listing");

    const struct backup_restore_goal too_late = {.time_s = SEGMENTS + 100}; /* so that every backup is tried */
    assert_non_null(backup_plan_make(&arena, &l, NULL, too_late, false, &plan));
    expect_few_passes("planning a restore");

    backup_tips_of(&l);
    expect_few_passes("looking for divergence");

    struct backup_removal removal = {.dry_run = true};
    assert_int_equal(
        backup_retain(NULL, &(struct backup_catalog){0}, &l, &(struct backup_policy){.all = true}, 0, &removal), 0);
    expect_few_passes("retention");
    munmap(files, sizeof *files);
    arena_free(&arena);
}

static void test_a_long_history_without_lineages_takes_few_passes(void **state)
{
    (void)state;
    start_counting(false);
    backup_legacy_assign(files->backups, BACKUPS, files->segments, SEGMENTS);
    expect_few_passes("assigning lineages");
    munmap(files, sizeof *files);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_backup_reaches_as_far_as_a_replay),
        cmocka_unit_test(test_retention_keeps_exactly_the_segments_after_kept_backups),
        cmocka_unit_test(test_old_files_start_a_lineage_where_a_backup_is_behind),
        cmocka_unit_test(test_a_long_history_takes_few_passes),
        cmocka_unit_test(test_a_long_history_without_lineages_takes_few_passes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

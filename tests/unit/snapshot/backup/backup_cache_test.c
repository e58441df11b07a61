/* What a member requests from a bucket that it has read before. The tests count requests and bytes, and time nothing. */
/* Only in make prove: it takes too much CPU time for CI. */
#include "base/crc32c.h"
#include "snapshot/backup/backup_archive.h"
#include "snapshot/s3/object_store.h"
#include "tests/support/wal_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define CLUSTER 0xc1
#define LINEAGE 0x11
#define NOON INT64_C(1795435200)
enum { PAGE = 1000, MOST_OBJECTS = 30000, ENTRIES = 10 };

struct object {
    char name[256];
    struct buffer content;
};

static struct {
    struct object_server server;
    struct object *objects;
    size_t count;
    bool is_sorted, ignores_start;
    size_t lists, gets, names; /* requests, and the names in the responses */
    struct backup_store store;
    struct backup_catalog catalog;
} bed;

/* --- the bucket --------------------------------------------------------------------------------------------------- */

static int by_name(const void *a, const void *b)
{
    return strcmp(a, b);
}

static void sort_objects(void)
{
    if (!bed.is_sorted) {
        qsort(bed.objects, bed.count, sizeof *bed.objects, by_name);
        bed.is_sorted = true;
    }
}

static struct object *find(const char *name)
{
    sort_objects();
    return bsearch(name, bed.objects, bed.count, sizeof *bed.objects, by_name);
}

static const char *parameter(const struct object_request *request, const char *name, const char *otherwise)
{
    for (size_t i = 0; i < request->query_count; i++) {
        if (strcmp(request->query[i].name, name) == 0) {
            return request->query[i].value;
        }
    }
    return otherwise;
}

static void list(const struct object_request *request, struct buffer *body)
{
    const char *start = bed.ignores_start ? "" : parameter(request, "start-after", "");
    const struct backup_range range = {parameter(request, "prefix", ""),
                                       parameter(request, "continuation-token", start)};
    size_t listed = 0;
    sort_objects();
    buffer_printf(body, "<ListBucketResult>");
    for (const struct object *o = bed.objects; o < bed.objects + bed.count && listed < PAGE; o++) {
        if (!backup_range_has(&range, o->name)) {
            continue;
        }
        buffer_printf(body, "<Contents><Key>%s</Key><Size>%zu</Size><ETag>%x</ETag></Contents>", o->name,
                      o->content.len, crc32c(0, o->content.data, o->content.len / 2));
        if (++listed == PAGE) {
            buffer_printf(body, "<NextContinuationToken>%s</NextContinuationToken>", o->name);
        }
    }
    buffer_printf(body, "</ListBucketResult>");
    bed.lists++;
    bed.names += listed;
}

static int respond(struct object_server *server, const struct object_url *url, const struct object_request *request,
                   struct buffer *body)
{
    (void)server, (void)url;
    if (request->name == NULL) {
        list(request, body);
        return 200;
    }
    const struct object *object = find(request->name);
    assert_non_null(object);
    bed.gets++;
    buffer_append(body, object->content.data, object->content.len);
    return 200;
}

static struct object *add(const char *name)
{
    assert_true(bed.count < MOST_OBJECTS);
    struct object *object = &bed.objects[bed.count++];
    *object = (struct object){0};
    snprintf(object->name, sizeof object->name, "%s", name);
    buffer_printf(&object->content, "content");
    bed.is_sorted = false;
    return object;
}

static void lose(const char *name)
{
    struct object *object = find(name);
    buffer_free(&object->content);
    *object = bed.objects[--bed.count];
    bed.is_sorted = false;
}

/* --- a history: in each hour a backup, and then a segment --------------------------------------------------------- */

static struct backup_manifest backup_of(int64_t hour)
{
    struct backup_manifest manifest = {.time_s = NOON + 3600 * hour,
                                       .state_s = NOON + 3600 * hour,
                                       .revision = ENTRIES * (hour + 1),
                                       .index = (uint64_t)(ENTRIES * (hour + 1)),
                                       .cluster_id = CLUSTER,
                                       .lineage = {.id = LINEAGE, .origin = KV_LINEAGE_BOOTSTRAP}};
    backup_manifest_set_name(&manifest);
    return manifest;
}

static struct backup_segment segment_of(int64_t hour)
{
    struct backup_segment segment = {.cluster_id = CLUSTER,
                                     .lineage = LINEAGE,
                                     .first = backup_of(hour).index + 1,
                                     .last = {.index = backup_of(hour + 1).index, .term = 2},
                                     .revision = backup_of(hour + 1).revision,
                                     .time_s = NOON + 3600 * hour + 30};
    backup_segment_name(&segment);
    return segment;
}

static struct object *manifest_of(int64_t hour)
{
    char name[BACKUP_NAME_BYTES];
    backup_manifest_name_of(backup_of(hour).name, name);
    return find(name);
}

static void print_into(struct object *object, const struct backup_manifest *manifest)
{
    object->content.len = 0;
    backup_manifest_print(manifest, &object->content);
}

static void add_hours(int64_t from, int64_t until)
{
    for (int64_t hour = from; hour < until; hour++) {
        const struct backup_manifest manifest = backup_of(hour);
        char name[BACKUP_NAME_BYTES];
        backup_manifest_name_of(manifest.name, name);
        add(manifest.name);
        print_into(add(name), &manifest);
        add(segment_of(hour).name);
    }
}

static int open_bed(void **state)
{
    wal_fixture_open(state);
    wal_fixture_create(*state);
    memset(&bed, 0, sizeof bed);
    bed.server.respond = respond;
    bed.objects = mem_alloc(MOST_OBJECTS * sizeof *bed.objects);
    object_store_simulate(&bed.server);
    bed.store.target = backup_bucket_new("s3://backups?endpoint=http://bucket.test&region=test", "");
    bed.store.cache = backup_cache_new();
    return 0;
}

static int close_bed(void **state)
{
    for (size_t i = 0; i < bed.count; i++) {
        buffer_free(&bed.objects[i].content);
    }
    free(bed.objects);
    backup_catalog_free(&bed.catalog);
    backup_cache_free(bed.store.cache);
    bed.store.target->ops->free(bed.store.target);
    object_store_simulate(NULL);
    return wal_fixture_close(state);
}

static const struct backup_lineage *skim(struct backup_shortcuts shortcuts)
{
    bed.lists = bed.gets = bed.names = 0;
    backup_catalog_free(&bed.catalog);
    assert_int_equal(backup_catalog_skim(&bed.store, &shortcuts, &bed.catalog), 0);
    return backup_catalog_lineage(&bed.catalog, LINEAGE);
}

/* As the health report does. */
static const struct backup_lineage *poll_once(void)
{
    return skim((struct backup_shortcuts){
        .cached_manifests = true, .recent_names = true, .follower = {.cluster_id = CLUSTER, .lineage = LINEAGE}});
}

static void find_end(struct backup_archive *archive)
{
    bed.lists = bed.gets = bed.names = 0;
    assert_int_equal(backup_archive_find_end(archive, 0), 0);
}

/* --- tests -------------------------------------------------------------------------------------------------------- */

static void test_the_archiver_needs_few_requests_after_a_year(void **state)
{
    const int64_t year = 8760;
    struct backup_archive archive = {
        .store = &bed.store, .wal = ((struct wal_fixture *)*state)->w, .cluster_id = CLUSTER, .lineage = LINEAGE};
    add_hours(0, year);
    lose(segment_of(year - 1).name);
    find_end(&archive);
    assert_int_equal(archive.last.index, backup_of(year - 1).index);
    assert_in_range(bed.lists + bed.gets, 1, 50);

    add_hours(year, year + 1);
    lose(segment_of(year).name);
    add(segment_of(year - 1).name);
    find_end(&archive);
    assert_int_equal(archive.last.index, backup_of(year).index);
    assert_int_equal(archive.need, BACKUP_NEED_NONE);
    assert_int_equal(bed.lists, 2);
    assert_int_equal(bed.gets, 1);
    assert_in_range(bed.names, 1, 10);
}

static void test_the_archiver_of_a_young_lineage_skips_its_parents_year(void **state)
{
    struct backup_manifest first = backup_of(8759);
    struct backup_archive archive = {.store = &bed.store,
                                     .wal = ((struct wal_fixture *)*state)->w,
                                     .fork_revision = backup_of(8758).revision,
                                     .cluster_id = CLUSTER,
                                     .lineage = LINEAGE + 1};
    add_hours(0, 8760);
    first.lineage = (struct kv_lineage){
        .id = LINEAGE + 1, .origin = KV_LINEAGE_RESTORE, .parent = LINEAGE, .fork_revision = archive.fork_revision};
    print_into(manifest_of(8759), &first);
    find_end(&archive);
    assert_int_equal(archive.last.index, first.index);
    assert_int_equal(archive.need, BACKUP_NEED_NONE);
    assert_int_equal(bed.gets, 2);
}

static void test_retention_reads_only_changed_manifests_but_trusts_no_remembered_name(void **state)
{
    (void)state;
    add_hours(0, 100);
    poll_once();
    lose(segment_of(5).name);
    lose(backup_of(6).name);
    lose(manifest_of(6)->name);
    manifest_of(7)->content.data[10] ^= 1;
    const struct backup_lineage *lineage = skim((struct backup_shortcuts){.cached_manifests = true});
    assert_int_equal(lineage->segment_count, 99);
    assert_int_equal(lineage->backup_count, 98);
    assert_int_equal(bed.gets, 1);
}

static void test_the_cost_of_polls_does_not_grow_with_the_destination(void **state)
{
    (void)state;
    enum { POLLS = 130 };
    for (int64_t from = 0, hours = 100; hours <= 1000; from = hours, hours *= 10) {
        size_t requests = 0, names = 0;
        add_hours(from, hours);
        skim((struct backup_shortcuts){0});
        skim((struct backup_shortcuts){.cached_manifests = true});
        for (int i = 0; i < POLLS; i++) {
            assert_int_equal(poll_once()->backup_count, hours);
            requests += bed.lists + bed.gets;
            names += bed.names;
        }
        assert_in_range(requests, POLLS, 2 * POLLS + bed.count / PAGE); /* two for a poll, and a full listing */
        assert_in_range(names, POLLS, 32 * POLLS);
    }
}

static void test_a_rewritten_manifest_is_read_again(void **state)
{
    (void)state;
    struct backup_manifest marked = backup_of(99);
    add_hours(0, 100);
    poll_once();
    snprintf(marked.damage, sizeof marked.damage, "a wrong checksum");
    print_into(manifest_of(99), &marked);
    assert_false(backup_manifest_is_good(poll_once()->backups));
    assert_int_equal(bed.gets, 1);

    manifest_of(98)->content.data[10] ^= 1; /* the size stays */
    poll_once();
    assert_int_equal(bed.catalog.unreadable_count, 1);
    manifest_of(98)->content.data[10] ^= 1;
    assert_int_equal(poll_once()->backup_count, 100);
}

static void test_a_full_read_trusts_nothing_remembered(void **state)
{
    (void)state;
    add_hours(0, 100);
    poll_once();
    struct buffer *text = &manifest_of(5)->content;
    text->data[text->len - 6] ^= 1; /* neither the size nor this bucket's ETag shows it */
    lose(segment_of(5).name);
    backup_catalog_free(&bed.catalog);
    assert_int_equal(backup_catalog_read(&bed.store, &bed.catalog), 0);
    assert_int_equal(bed.catalog.unreadable_count, 1);
    assert_int_equal(bed.catalog.lineages[0].segment_count, 99);
    assert_int_equal(poll_once()->backup_count, 99);
}

static void test_polls_notice_lost_files(void **state)
{
    (void)state;
    add_hours(0, 100);
    poll_once();
    lose(segment_of(99).name);
    assert_int_equal(poll_once()->segment_count, 99);

    lose(segment_of(5).name);
    size_t polls = 1;
    while (poll_once()->segment_count == 99) {
        assert_true(++polls <= 1 + bed.count / bed.store.target->names_per_poll);
    }
}

static void test_what_retention_removed_after_a_backup_is_noticed(void **state)
{
    (void)state;
    add_hours(0, 100);
    poll_once();
    add_hours(100, 101);
    assert_int_equal(poll_once()->backup_count, 101);
    lose(manifest_of(0)->name);
    assert_int_equal(poll_once()->backup_count, 100);
}

static void test_a_server_may_ignore_where_a_listing_starts(void **state)
{
    (void)state;
    bed.ignores_start = true;
    add_hours(0, 600);
    poll_once();
    add_hours(600, 601);
    assert_int_equal(poll_once()->backup_count, 601);
    assert_int_equal(bed.catalog.lineages[0].segment_count, 601);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, open_bed, close_bed)
    const struct CMUnitTest tests[] = {
        TEST(test_the_archiver_needs_few_requests_after_a_year),
        TEST(test_the_archiver_of_a_young_lineage_skips_its_parents_year),
        TEST(test_retention_reads_only_changed_manifests_but_trusts_no_remembered_name),
        TEST(test_the_cost_of_polls_does_not_grow_with_the_destination),
        TEST(test_a_rewritten_manifest_is_read_again),
        TEST(test_a_full_read_trusts_nothing_remembered),
        TEST(test_polls_notice_lost_files),
        TEST(test_what_retention_removed_after_a_backup_is_noticed),
        TEST(test_a_server_may_ignore_where_a_listing_starts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* A backup destination that tests fill with lineages. */
#ifndef TESTS_UNIT_SNAPSHOT_BACKUP_BACKUP_DESTINATION_H
#define TESTS_UNIT_SNAPSHOT_BACKUP_BACKUP_DESTINATION_H

#include "snapshot/backup/backup_choose.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define NOON INT64_C(1795435200)
#define HERE "http://a:2380,http://b:2380"
#define ELSEWHERE "http://a:23801"

enum { PRODUCTION = 0xa1, CHILD = 0xb2, THIRD = 0xd3 };

struct fixture {
    char directory[64];
    struct backup_store store;
    struct backup_catalog catalog;
    struct arena arena;
    struct backup_manifest writer; /* what the next files say of their cluster */
    struct backup_plan plan;
};

static int set_up(void **state)
{
    struct fixture *f = mem_alloc(sizeof *f);
    *f = (struct fixture){.directory = "/tmp/kedge-choose.XXXXXX",
                          .writer = {.cluster_id = 0xc1,
                                     .lineage = {.id = PRODUCTION, .origin = KV_LINEAGE_BOOTSTRAP, .start_s = NOON},
                                     .peer_urls = HERE}};
    assert_non_null(mkdtemp(f->directory));
    f->store.target = backup_directory_new(f->directory);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(system(arena_printf(&f->arena, "rm -rf %s", f->directory)), 0);
    f->store.target->ops->free(f->store.target);
    backup_catalog_free(&f->catalog);
    arena_free(&f->arena);
    free(f);
    return 0;
}

static void put(struct fixture *f, const char *name, const char *content)
{
    assert_int_equal(f->store.target->ops->put(f->store.target, name, bytes_str(content)), 0);
}

/* Times are seconds after noon. Each entry makes one revision, so the revision is the index too. */
static const char *add_backup(struct fixture *f, int64_t revision, int64_t second)
{
    struct backup_manifest manifest = f->writer;
    manifest.index = (uint64_t)revision;
    manifest.revision = revision;
    manifest.time_s = manifest.state_s = NOON + second;
    backup_manifest_set_name(&manifest);
    put(f, manifest.name, "snapshot");
    assert_int_equal(backup_store_put_manifest(&f->store, &manifest), 0);
    return arena_printf(&f->arena, "%s", manifest.name);
}

static void add_segment(struct fixture *f, int64_t first, int64_t last, int64_t second)
{
    struct backup_segment segment = {.cluster_id = f->writer.cluster_id,
                                     .lineage = f->writer.lineage.id,
                                     .legacy = f->writer.lineage.id == 0,
                                     .first = (uint64_t)first,
                                     .last = {(uint64_t)last, 2},
                                     .revision = last,
                                     .time_s = NOON + second};
    backup_segment_name(&segment);
    put(f, segment.name, "segment");
}

/* Production reaches revision 20 at second 20. At second 100 a child starts, and takes a backup at revision 30. */
static void fork_production(struct fixture *f, enum kv_lineage_origin origin, int64_t fork_revision, const char *urls)
{
    add_backup(f, 10, 10);
    add_segment(f, 11, 20, 20);
    const struct backup_manifest production = f->writer;
    f->writer.lineage = (struct kv_lineage){
        .id = CHILD, .origin = origin, .parent = PRODUCTION, .fork_revision = fork_revision, .start_s = NOON + 100};
    f->writer.cluster_id = origin == KV_LINEAGE_RESTORE ? 0xc2 : 0xc1;
    f->writer.parent_end = (struct backup_point){.index = 20, .time_s = NOON + 20};
    snprintf(f->writer.peer_urls, sizeof f->writer.peer_urls, "%s", urls);
    add_backup(f, 30, 110);
    f->writer = production;
}

static const char *choose(struct fixture *f, struct backup_request request)
{
    backup_catalog_free(&f->catalog);
    assert_int_equal(backup_catalog_read(&f->store, &f->catalog), 0);
    return backup_choose(&f->arena, &f->catalog, &request, &f->plan);
}

static const struct backup_request latest;

/* At second 200, a third lineage starts on production's hosts. It takes a backup at revision 50. A parent of 0 means a
 * restore of a snapshot file. */
static void restore_again(struct fixture *f, uint64_t parent, int64_t fork_revision)
{
    const char *refusal = choose(f, latest);
    if (f->catalog.count > 1) {
        assert_non_null(refusal); /* the operator must choose a lineage */
    }
    const struct backup_lineage *source = backup_catalog_lineage(&f->catalog, parent);
    f->writer.lineage = (struct kv_lineage){.id = THIRD,
                                            .origin = KV_LINEAGE_RESTORE,
                                            .parent = parent,
                                            .fork_revision = fork_revision,
                                            .start_s = NOON + 200};
    f->writer.parent_end = source != NULL ? source->end : (struct backup_point){0};
    add_backup(f, 50, 210);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

#endif

/* An old, slow destination: a year of hourly backups, a corrupt manifest, files that are not kedge's, and a delay for each
 * request. The recovery point must hold as in a new one (point.c), and the members may read little. */
#include "chaos/recovery/world_impl.h"

#include "base/check.h"
#include <inttypes.h>
#include <stdio.h>

enum {
    HOURS = 8760,
    HOUR_S = 3600,
    LATENCY_MS = 30,
    FIRST_BACKUP_MS = 60000,
    LIFE_MS = 330000,      /* longer than a member needs to read every manifest */
    ARCHIVE_REQUESTS = 80, /* for one job of the archiver: the listing, the newest manifests, and a few new ones */
};

/* A user's own snapshots. The second has the name of a backup that never got its manifest. */
static const char *const foreign_keys[] = {"0/etcd-snapshot.db", "0/kedge-20270601T000001Z-r1.db"};

void age_choose_settings(struct world *w)
{
    struct backup_agent_config *b = &w->backups;
    b->schedule.every_s = 200;
    b->keep.count[BACKUP_HOURLY] = HOURS - 24;
    b->archive_interval_ms = 4000;
    b->archive_hold_bytes = 1 << 20;
    w->per_member = w->short_wal = w->breaks_files = w->breaks_clocks = false;
}

/* --- the past year ------------------------------------------------------------------------------------------------ */

static bool find_first_backup(struct world *w, struct backup_manifest *out)
{
    for (size_t i = 0; i < w->bucket.count; i++) {
        if (backup_manifest_parse(buffer_bytes(&w->bucket.objects[i].data), out)) {
            return true;
        }
    }
    return false;
}

static void key_of(const char *name, char key[KEY_BYTES])
{
    snprintf(key, KEY_BYTES, "0/%s", name);
}

/* Nothing was written during the year, so each backup is a copy of the first. */
static void add_backups(struct world *w, struct backup_manifest manifest)
{
    char key[KEY_BYTES], name[BACKUP_NAME_BYTES];
    struct buffer snapshot = {0}, text = {0};
    const uint64_t corrupt_hour = world_one_in(w, 2) ? HOURS - 1 : world_between(w, 1, HOURS - 1);
    key_of(manifest.name, key);
    const struct object *first = bucket_find(w, key);
    CHECK(first != NULL);
    buffer_append(&snapshot, first->data.data, first->data.len);
    w->bucket.saver = first->writer;
    manifest.names_member = true;
    manifest.slot_s = 0;
    for (uint64_t hour = 1; hour < HOURS; hour++) {
        manifest.time_s += HOUR_S;
        manifest.state_s += HOUR_S;
        backup_manifest_set_name(&manifest);
        key_of(manifest.name, key);
        bucket_put(w, key, buffer_bytes(&snapshot));
        text.len = 0;
        backup_manifest_print(&manifest, &text);
        text.len = hour == corrupt_hour ? text.len / 2 : text.len;
        backup_manifest_name_of(manifest.name, name);
        key_of(name, key);
        bucket_put(w, key, buffer_bytes(&text));
    }
    for (size_t i = 0; i < sizeof foreign_keys / sizeof *foreign_keys; i++) {
        bucket_put(w, foreign_keys[i], buffer_bytes(&snapshot));
    }
    world_count(w, RECOVERY_CORRUPT_FILES);
    buffer_free(&snapshot);
    buffer_free(&text);
}

static void let_a_year_pass(struct world *w)
{
    struct cluster *c = &w->clusters[0];
    struct backup_manifest first;
    for (uint64_t end_ms = w->now_ms + FIRST_BACKUP_MS; !find_first_backup(w, &first);) {
        world_advance(w, 1000);
        if (w->now_ms > end_ms || w->result->failed) {
            world_fail(w, "a new cluster took no backup");
            return;
        }
    }
    for (struct node *n = c->nodes; n < c->nodes + NODES; n++) {
        machine_kill(&n->machine);
    }
    add_backups(w, first);
    w->skipped_ms = (uint64_t)HOURS * HOUR_S * 1000;
    w->now_ms += w->skipped_ms;
    w->bucket.latency_ms = LATENCY_MS;
    world_note(w, "a year has passed");
}

/* --- what must hold ----------------------------------------------------------------------------------------------- */

void age_check_job(struct node *n, enum backup_queue queue, uint64_t requests)
{
    if (n->world->skipped_ms > 0 && queue == BACKUP_QUEUE_ARCHIVE && requests > ARCHIVE_REQUESTS) {
        world_fail(n->world, "the archiver of m%u made %" PRIu64 " requests in one job", n->machine.slot, requests);
    }
}

static void check_members(struct world *w)
{
    struct cluster *c = &w->clusters[0];
    for (struct node *n = c->nodes; n < c->nodes + NODES; n++) {
        if (n->agent != NULL && backup_agent_hangs(n->agent)) {
            world_fail(w, "m%u reports that a destination hangs which is only slow", n->machine.slot);
        }
    }
}

static void check_foreign_files(struct world *w)
{
    for (size_t i = 0; i < sizeof foreign_keys / sizeof *foreign_keys; i++) {
        if (bucket_find(w, foreign_keys[i]) == NULL) {
            world_fail(w, "%s was removed, and no member wrote it", foreign_keys[i]);
        }
    }
}

/* The corrupt manifest may hide a later state, so the restore must be told to accept that. */
static void check_last_write(struct world *w)
{
    struct cluster *c = &w->clusters[0];
    struct restore r = {.cluster = c, .request = {.allow_incomplete = true}};
    const int64_t last = history_last(c->nodes[0].incarnation)->revision;
    if (!restore_run(w, &r)) {
        world_fail(w, "the old destination cannot be restored: %s", r.error);
    } else if (r.result.source_revision != last) {
        world_fail(w, "the old destination has revision %" PRId64 ", not %" PRId64, r.result.source_revision, last);
    }
    volume_free(&r.volume);
}

/* --- the life after it -------------------------------------------------------------------------------------------- */

void age_run(struct world *w)
{
    struct cluster *c = &w->clusters[0];
    let_a_year_pass(w);
    for (uint64_t end_ms = w->now_ms + LIFE_MS; w->now_ms < end_ms && !w->result->failed;) {
        w->writing = !world_one_in(w, 3);
        world_advance(w, world_between(w, 1000, 5000));
        check_members(w);
        struct node *n = cluster_any(c);
        if (n != NULL && world_one_in(w, 15)) {
            cluster_move_leader(n);
        } else if (n == c->nodes && world_one_in(w, 15)) { /* the other members get to finish their first reading */
            world_count(w, RECOVERY_CRASHES);
            machine_kill(&n->machine);
        }
    }
    w->writing = false;
    world_advance(w, 4 * w->backups.archive_interval_ms);
    if (!w->result->failed) {
        check_foreign_files(w);
        check_last_write(w);
    }
}

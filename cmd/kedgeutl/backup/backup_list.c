/* backup list: the lineages in a destination, their backups, the time spans that can be restored, and the gaps. */
#include "base/text/gojson.h"
#include "base/text/human.h"
#include "cmd/common/printable.h"
#include "cmd/files/destination.h"
#include "cmd/files/formats.h"
#include "cmd/kedgeutl/backup/commands.h"
#include <inttypes.h>
#include <stdio.h>

const struct cli_flag commands_backup_list_flags[] = {LINEAGE_FLAG, {0}};

const char commands_backup_list_about[] =
    "Shows the lineages in a backup directory or bucket, each with its backups, the time spans that can be restored, "
    "and\n"
    "the gaps between them. It reads only the manifests and needs neither a cluster nor a key.";

struct listing {
    struct arena *arena;
    const struct backup_catalog *catalog;
    uint64_t only;                         /* --lineage */
    const struct backup_lineage *restored; /* what a restore without flags would use; NULL = ambiguous */
    struct buffer out;
};

static bool is_shown(const struct listing *l, const struct backup_lineage *lineage)
{
    return l->only == 0 || lineage->about.id == l->only;
}

static size_t find_spans(const struct listing *l, const struct backup_lineage *lineage, struct backup_span **spans)
{
    *spans = arena_alloc(l->arena, (lineage->backup_count + 1) * sizeof **spans);
    return backup_spans(lineage, *spans);
}

/* Two members can archive the same entries at different times, so a later file alone does not show a gap. */
static bool ends_in_gap(const struct backup_lineage *lineage, struct backup_span last)
{
    for (size_t i = 0; i < lineage->backup_count; i++) {
        const struct backup_manifest *backup = &lineage->backups[i];
        if (backup_manifest_is_good(backup) && backup->index > 0 &&
            backup_reach(lineage, backup).end.index >= lineage->end.index) {
            return false;
        }
    }
    return last.to_s < lineage->end.time_s;
}

/* --- JSON --------------------------------------------------------------------------------------------------------- */

static void json_text(struct listing *l, const char *name, const char *text)
{
    buffer_printf(&l->out, ",\"%s\":", name);
    gojson_string(&l->out, bytes_str(text));
}

static void json_texts(struct listing *l, const char *name, const char *const *texts, size_t count)
{
    buffer_printf(&l->out, ",\"%s\":[", name);
    for (size_t i = 0; i < count; i++) {
        buffer_printf(&l->out, "%s", i > 0 ? "," : "");
        gojson_string(&l->out, bytes_str(texts[i]));
    }
    buffer_printf(&l->out, "]");
}

static const char *id_text(const struct listing *l, const struct backup_lineage *lineage)
{
    return lineage == NULL ? "" : arena_printf(l->arena, "%" PRIx64, lineage->about.id);
}

static void json_backup(struct listing *l, const struct backup_lineage *lineage, const struct backup_manifest *backup)
{
    struct backup_reach reach = backup_reach(lineage, backup);
    buffer_printf(&l->out, "{\"revision\":%" PRId64 ",\"storedSize\":%" PRIu64 ",\"untilRevision\":%" PRId64,
                  backup->revision, backup->stored_size, reach.end.revision);
    json_text(l, "name", backup->name);
    json_text(l, "time", backup_time_text(l->arena, backup->time_s));
    json_text(l, "until", backup_time_text(l->arena, reach.end.time_s));
    json_text(l, "member", backup->member);
    json_text(l, "recipients", backup->recipients);
    json_text(l, "damage", backup->damage);
    if (reach.missing_first != 0) {
        buffer_printf(&l->out, ",\"missingEntries\":{\"first\":%" PRIu64 ",\"last\":%" PRIu64 "}", reach.missing_first,
                      reach.missing_last);
    }
    buffer_printf(&l->out, "}");
}

static void json_span(struct listing *l, bool first, int64_t from_s, int64_t until_s)
{
    buffer_printf(&l->out, "%s{\"from\":\"%s\",\"until\":\"%s\"}", first ? "" : ",", backup_time_text(l->arena, from_s),
                  backup_time_text(l->arena, until_s));
}

static void json_lineage(struct listing *l, const struct backup_lineage *lineage)
{
    const struct kv_lineage *about = &lineage->about;
    struct backup_span *spans;
    size_t count = find_spans(l, lineage, &spans);
    buffer_printf(&l->out, "{\"id\":\"%" PRIx64 "\",\"clusterID\":\"%" PRIx64 "\"", about->id, lineage->cluster_id);
    json_text(l, "origin", kv_lineage_origin_name(about->origin));
    json_text(l, "parent", about->parent == 0 ? "" : arena_printf(l->arena, "%" PRIx64, about->parent));
    json_text(l, "replacedBy", id_text(l, backup_successor(l->catalog, lineage)));
    json_text(l, "peerURLs", lineage->backup_count > 0 ? lineage->backups[0].peer_urls : "");
    json_text(l, "start", backup_time_text(l->arena, about->start_s));
    buffer_printf(&l->out, ",\"forkRevision\":%" PRId64 ",\"lastRevision\":%" PRId64 ",\"segments\":%zu,\"backups\":[",
                  about->fork_revision, lineage->end.revision, lineage->segment_count);
    for (size_t i = 0; i < lineage->backup_count; i++) {
        buffer_printf(&l->out, "%s", i > 0 ? "," : "");
        json_backup(l, lineage, &lineage->backups[i]);
    }
    buffer_printf(&l->out, "],\"spans\":[");
    for (size_t i = 0; i < count; i++) {
        json_span(l, i == 0, spans[i].from_s, spans[i].to_s);
    }
    buffer_printf(&l->out, "],\"gaps\":[");
    for (size_t i = 1; i < count; i++) {
        json_span(l, i == 1, spans[i - 1].to_s + 1, spans[i].from_s - 1);
    }
    if (count > 0 && ends_in_gap(lineage, spans[count - 1])) {
        json_span(l, count == 1, spans[count - 1].to_s + 1, lineage->end.time_s);
    }
    buffer_printf(&l->out, "]}");
}

static void print_json(struct listing *l)
{
    const struct backup_catalog *catalog = l->catalog;
    buffer_printf(&l->out, "{\"lineages\":[");
    for (size_t i = 0, shown = 0; i < catalog->count; i++) {
        if (is_shown(l, &catalog->lineages[i])) {
            buffer_printf(&l->out, "%s", shown++ > 0 ? "," : "");
            json_lineage(l, &catalog->lineages[i]);
        }
    }
    buffer_printf(&l->out, "]");
    json_text(l, "default", id_text(l, l->restored));
    json_texts(l, "unreadable", catalog->unreadable, catalog->unreadable_count);
    json_texts(l, "unfinished", catalog->orphans, catalog->orphan_count);
    buffer_printf(&l->out, "}\n");
}

/* --- tables ------------------------------------------------------------------------------------------------------- */

static void add_backup(const struct listing *l, struct table *table, const struct backup_lineage *lineage,
                       const struct backup_manifest *backup)
{
    struct backup_reach reach = backup_reach(lineage, backup);
    const char **row = table_row(table);
    row[0] = printable(l->arena, backup->name);
    row[1] = arena_printf(l->arena, "%" PRId64, backup->revision);
    row[2] = human_bytes(l->arena, backup->stored_size);
    row[3] = reach.count == 0 ? "" : backup_time_text(l->arena, reach.end.time_s);
    row[4] = reach.count == 0 ? "" : arena_printf(l->arena, "%" PRId64, reach.end.revision);
    row[5] = !backup_manifest_is_good(backup) ? printable(l->arena, backup->damage)
             : reach.missing_first != 0       ? "WAL segment missing"
                                              : "good";
}

static void print_gap(struct listing *l, int64_t from_s, int64_t until_s)
{
    buffer_printf(&l->out, "  gap:        %s to %s\n", backup_time_text(l->arena, from_s),
                  backup_time_text(l->arena, until_s));
}

static void print_lineage(struct listing *l, const struct backup_lineage *lineage)
{
    static const char *const headings[] = {"backup", "revision", "size", "wal until", "wal revision", "state"};
    struct table table = {.columns = 6, .headings = headings, .arena = l->arena};
    const char *urls = lineage->backup_count > 0 ? printable(l->arena, lineage->backups[0].peer_urls) : "";
    const struct backup_lineage *successor = backup_successor(l->catalog, lineage);
    struct backup_span *spans;
    size_t count = find_spans(l, lineage, &spans);
    buffer_printf(&l->out, "Lineage %" PRIx64 "%s%s\n", lineage->about.id,
                  successor != NULL        ? ", replaced by "
                  : lineage == l->restored ? ", the default for a restore"
                                           : "",
                  id_text(l, successor));
    buffer_printf(&l->out, "  cluster:    %" PRIx64 "%s%s\n  origin:     %s, %s\n", lineage->cluster_id,
                  *urls != '\0' ? " at " : "", urls, backup_origin_text(l->arena, lineage),
                  backup_time_text(l->arena, lineage->about.start_s));
    for (size_t i = 0; i < count; i++) {
        buffer_printf(&l->out, "  restorable: %s to %s\n", backup_time_text(l->arena, spans[i].from_s),
                      backup_time_text(l->arena, spans[i].to_s));
        if (i + 1 < count || ends_in_gap(lineage, spans[i])) {
            print_gap(l, spans[i].to_s + 1, i + 1 < count ? spans[i + 1].from_s - 1 : lineage->end.time_s);
        }
    }
    for (size_t i = 0; i < lineage->backup_count; i++) {
        add_backup(l, &table, lineage, &lineage->backups[i]);
    }
    if (lineage->backup_count > 0) {
        table_print(&table, &l->out);
    } else {
        buffer_printf(&l->out, "  It has %s and no backup.\n",
                      destination_count(l->arena, lineage->segment_count, "WAL segment"));
    }
}

static void print_tables(struct listing *l)
{
    const struct backup_catalog *catalog = l->catalog;
    for (size_t i = 0, shown = 0; i < catalog->count; i++) {
        if (is_shown(l, &catalog->lineages[i])) {
            buffer_printf(&l->out, "%s", shown++ > 0 ? "\n" : "");
            print_lineage(l, &catalog->lineages[i]);
        }
    }
    for (size_t i = 0; i < catalog->orphan_count; i++) {
        buffer_printf(&l->out, "Without a manifest (unfinished, or another program's): %s\n",
                      printable(l->arena, catalog->orphans[i]));
    }
    if (catalog->count == 0 && catalog->unreadable_count == 0) {
        buffer_printf(&l->out, "The destination has no backups.\n");
    } else if (catalog->count > 1 && l->restored == NULL) {
        buffer_printf(&l->out, "\nA restore of the latest state needs --lineage.\n");
        const char *advice;
        if (backup_recommend(l->arena, catalog, (struct backup_restore_goal){0}, &advice) != 0) {
            buffer_printf(&l->out, "%s\n", advice);
        }
    }
}

static int list(struct cli_call *call, struct destination *destination, const struct backup_lineage *only, bool json)
{
    struct listing l = {
        .arena = &call->arena, .catalog = &destination->catalog, .only = only != NULL ? only->about.id : 0};
    struct backup_plan plan;
    const struct backup_request latest = {.allow_incomplete = true};
    l.restored = backup_choose(l.arena, l.catalog, &latest, &plan) == NULL ? plan.lineage : NULL;
    (json ? print_json : print_tables)(&l);
    fwrite(l.out.data, 1, l.out.len, stdout);
    buffer_free(&l.out);
    return CLI_OK;
}

int commands_backup_list(struct cli_call *call)
{
    return destination_command(call, list);
}

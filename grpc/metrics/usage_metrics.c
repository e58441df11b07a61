/* Collects and prints the per-prefix usage metrics. */
#include "grpc/metrics/usage_metrics.h"

#include "base/text/escape.h"
#include <inttypes.h>

#define GROUPS 50               /* more label values would burden the metrics database */
#define FRESH_MS UINT64_C(5000) /* reuse the values this long, since there may be several scrapers */

static void print_row(struct buffer *out, const char *name, const Kedgepb__UsageGroup *group, uint64_t value)
{
    buffer_printf(out, "%s{prefix=\"", name);
    escape_label(out, bytes_of(group->name.data, group->name.len), ESCAPE_NAME);
    buffer_printf(out, "\",direct=\"%s\"} %" PRIu64 "\n", group->direct ? "true" : "false", value);
}

static const struct {
    const char *name, *help, *type;
    size_t field;
} families[] = {
    {"kedge_prefix_keys", "Number of live keys with the prefix.", "gauge", offsetof(Kedgepb__UsageGroup, keys)},
    {"kedge_prefix_bytes", "Size in bytes of the live keys with the prefix and their values.", "gauge",
     offsetof(Kedgepb__UsageGroup, bytes)},
    {"kedge_prefix_writes_total", "Total number of writes to keys with the prefix since this member started.",
     "counter", offsetof(Kedgepb__UsageGroup, writes)},
    {"kedge_prefix_written_bytes_total", "Total bytes written to keys with the prefix since this member started.",
     "counter", offsetof(Kedgepb__UsageGroup, written_bytes)},
    {"kedge_prefix_reads_total", "Total number of reads served by this member whose start key has the prefix.",
     "counter", offsetof(Kedgepb__UsageGroup, reads)},
    {"kedge_prefix_read_bytes_total",
     "Total response bytes of reads served by this member whose start key has the prefix.", "counter",
     offsetof(Kedgepb__UsageGroup, read_bytes)},
};

static void gathered(struct usage *usage, bool too_many)
{
    struct usage_metrics *m = container_of(usage, struct usage_metrics, usage);
    m->gathering = false;
    m->rows.len = 0;
    usage_sort(usage, KEDGEPB__USAGE_REQUEST__ORDER__BYTES);
    size_t count = too_many ? 0 : usage->count < GROUPS ? usage->count : GROUPS;
    for (size_t f = 0; f < sizeof families / sizeof families[0] && count > 0; f++) {
        buffer_printf(&m->rows, "# HELP %s %s\n# TYPE %s %s\n", families[f].name, families[f].help, families[f].name,
                      families[f].type);
        for (size_t i = 0; i < count; i++) {
            const Kedgepb__UsageGroup *group = usage->groups[i];
            uint64_t value;
            memcpy(&value, (const uint8_t *)group + families[f].field, sizeof value);
            print_row(&m->rows, families[f].name, group, value);
        }
    }
    arena_free(&m->arena);
}

static void print(struct metrics_source *source, struct buffer *out)
{
    struct usage_metrics *m = container_of(source, struct usage_metrics, source);
    uint64_t now_ms = loop_now_ms(m->services->loop);
    if (m->rows.len > 0) {
        buffer_append(out, m->rows.data, m->rows.len);
    }
    if (!m->gathering && (m->rows.len == 0 || now_ms >= m->gathered_ms + FRESH_MS)) {
        m->gathering = true;
        m->gathered_ms = now_ms;
        m->usage = (struct usage){
            .services = m->services, .arena = &m->arena, .prefix = bytes_str(""), .live_only = true, .done = gathered};
        usage_begin(&m->usage);
    }
}

void usage_metrics_init(struct usage_metrics *m, struct services *services, struct metrics_endpoint *page)
{
    *m = (struct usage_metrics){.services = services, .source = {.print = print, .names_keys = true}};
    metrics_endpoint_add(page, &m->source);
}

void usage_metrics_close(struct usage_metrics *m)
{
    if (m->gathering) {
        usage_cancel(&m->usage);
    }
    arena_free(&m->arena);
    buffer_free(&m->rows);
}

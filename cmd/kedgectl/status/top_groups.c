/* The keys view of top: size, write rate and read rate for each group of keys. */
#include "base/text/human.h"
#include "base/text/terminal.h"
#include "cmd/kedgectl/status/top.h"
#include "cmd/kedgectl/status/usage.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define ASKED 1000 /* groups to request: the busiest need not be the largest */

/* --- rows --------------------------------------------------------------------------------------------------------- */

struct row {
    const Kedgepb__UsageGroup *group;
    double writes, written_bytes, reads, read_bytes; /* per second */
};

struct view {
    struct row *rows;
    size_t count;
    struct row all;
};

static double value_of(const struct row *row, unsigned order)
{
    const double values[TOP_GROUPS] = {(double)row->group->bytes, (double)row->group->keys, row->writes, row->reads};
    return values[order];
}

static int compare_rows(const void *a, const void *b, void *order)
{
    double x = value_of(a, *(const unsigned *)order), y = value_of(b, *(const unsigned *)order);
    return (x < y) - (x > y);
}

static const Kedgepb__UsageGroup *find(const Kedgepb__UsageResponse *r, const Kedgepb__UsageGroup *wanted)
{
    for (size_t i = 0; i < r->n_groups; i++) {
        const ProtobufCBinaryData *name = &r->groups[i]->name;
        if (bytes_equal(bytes_of(name->data, name->len), bytes_of(wanted->name.data, wanted->name.len))) {
            return r->groups[i];
        }
    }
    return NULL;
}

/* Computes rates from two samples. They stay 0 if a server restart has reset the counters. */
static struct row row_of(const Kedgepb__UsageGroup *now, const Kedgepb__UsageGroup *before, double seconds)
{
    struct row row = {.group = now};
    if (before != NULL && now->writes >= before->writes && now->reads >= before->reads && seconds > 0) {
        row.writes = (double)(now->writes - before->writes) / seconds;
        row.written_bytes = (double)(now->written_bytes - before->written_bytes) / seconds;
        row.reads = (double)(now->reads - before->reads) / seconds;
        row.read_bytes = (double)(now->read_bytes - before->read_bytes) / seconds;
    }
    return row;
}

static struct view view_of(struct arena *arena, const Kedgepb__UsageResponse *now, const Kedgepb__UsageResponse *before,
                           double seconds, unsigned order)
{
    struct view view = {.rows = arena_alloc(arena, (now->n_groups + 1) * sizeof(struct row)), .count = now->n_groups};
    for (size_t i = 0; i < now->n_groups; i++) {
        view.rows[i] = row_of(now->groups[i], find(before, now->groups[i]), seconds);
    }
    view.all = row_of(now->all, before->all, seconds);
    qsort_r(view.rows, view.count, sizeof *view.rows, compare_rows, &order);
    return view;
}

/* --- print -------------------------------------------------------------------------------------------------------- */

/* Truncates the name to `max_width` columns, and quotes it if it is not printable. */
static void print_name(struct buffer *out, struct arena *arena, const Kedgepb__UsageGroup *group, size_t max_width)
{
    const char *name = usage_name(arena, bytes_of(group->name.data, group->name.len));
    name = group->direct ? arena_printf(arena, "%s%s(directly)", name, *name == '\0' ? "" : " ") : name;
    buffer_printf(out, "%s\n", terminal_shorten(arena, name, max_width));
}

/* The width of the columns before the name. A narrow terminal omits the byte rates of writes and reads. */
#define NARROW 41
#define WIDE 62
#define LEAST_NAME 48

static void print_rate(struct buffer *out, struct arena *arena, const Kedgepb__UsageGroup *group, double times,
                       double bytes, bool wide)
{
    buffer_printf(out, " %9s", group->counted ? arena_printf(arena, "%.0f", times) : "-");
    if (wide) {
        buffer_printf(out, " %9s", group->counted ? human_bytes(arena, (uint64_t)bytes) : "-");
    }
}

static void print_view(const struct top_screen *screen, const struct view *view)
{
    struct buffer *out = screen->out;
    struct arena *arena = screen->arena;
    bool wide = screen->columns >= WIDE + LEAST_NAME;
    size_t before = wide ? WIDE : NARROW, max_width = screen->columns > before + 10 ? screen->columns - before : 10;
    top_headings(screen, arena_printf(arena, "%9s %9s %9s%s %9s%s  KEYS THAT BEGIN WITH", "KEYS", "SIZE", "WRITES/S",
                                      wide ? " WRITTEN/S" : "", "READS/S", wide ? "    READ/S" : ""));
    for (size_t i = 0; i < view->count && i < screen->lines; i++) {
        const struct row *row = &view->rows[i];
        buffer_printf(out, "%9" PRIu64 " %9s", row->group->keys, human_bytes(arena, row->group->bytes));
        print_rate(out, arena, row->group, row->writes, row->written_bytes, wide);
        print_rate(out, arena, row->group, row->reads, row->read_bytes, wide);
        buffer_printf(out, "  ");
        print_name(out, arena, row->group, max_width);
    }
}

/* --- the views ---------------------------------------------------------------------------------------------------- */

static const char *ask(struct top *top, struct top_answer *answer)
{
    Kedgepb__UsageRequest request = KEDGEPB__USAGE_REQUEST__INIT;
    const Kedgepb__UsageResponse *response = NULL;
    struct cli_call *call = top->s.call;
    request.prefix = call->arg_count == 1 ? session_arg(call, 0) : session_bytes("");
    request.depth = (uint32_t)cli_number(call, "depth");
    request.limit = ASKED;
    request.order = (Kedgepb__UsageRequest__Order)(top->page - top_groups);
    const char *error = usage_ask(&top->s, &answer->arena, &request, &response);
    answer->message = error == NULL ? &response->base : NULL;
    return error;
}

static void print(const struct top *top, const struct top_answer *now, const struct top_answer *before,
                  const struct top_screen *screen)
{
    struct view view = view_of(screen->arena, (const Kedgepb__UsageResponse *)now->message,
                               (const Kedgepb__UsageResponse *)before->message, top_seconds(now, before),
                               (unsigned)(top->page - top_groups));
    if (screen->lines != SIZE_MAX) {
        buffer_printf(screen->out, "%" PRIu64 " keys, %s, %.0f writes/s, %.0f reads/s; by %s\n", view.all.group->keys,
                      human_bytes(screen->arena, view.all.group->bytes), view.all.writes, view.all.reads,
                      top->page->by);
    }
    print_view(screen, &view);
}

const struct top_page top_groups[TOP_GROUPS] = {
    {'2', "bytes", true, NULL, ask, print},
    {0, "keys", true, NULL, ask, print},
    {0, "writes", true, NULL, ask, print},
    {0, "reads", true, NULL, ask, print},
};

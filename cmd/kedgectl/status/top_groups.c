/* The keys view of top: size, write rate and read rate for each group of keys. */
#include "base/text/human.h"
#include "base/text/terminal.h"
#include "cmd/kedgectl/status/top_usage.h"
#include "cmd/kedgectl/status/usage.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define ASKED 1000 /* groups to request: the busiest need not be the largest */
#define HISTORY_NOTES 5
#define HISTORY_NOTE_BYTES 1000000

/* --- rows --------------------------------------------------------------------------------------------------------- */

struct row {
    const Kedgepb__UsageGroup *group;
    struct top_rate writes, reads;
};

struct view {
    struct row *rows;
    size_t count;
    struct row all;
};

static double value_of(const struct row *row, unsigned order)
{
    const double values[TOP_GROUPS] = {(double)(row->group->bytes + row->group->history_bytes),
                                       (double)row->group->keys, row->writes.per_s, row->reads.per_s};
    return values[order];
}

static int compare_rows(const void *a, const void *b, void *order)
{
    double x = value_of(a, *(const unsigned *)order), y = value_of(b, *(const unsigned *)order);
    return (x < y) - (x > y);
}

static struct view view_of(struct arena *arena, const struct top_answer *now, const struct top_answer *before,
                           unsigned order)
{
    const Kedgepb__UsageResponse *r = (const Kedgepb__UsageResponse *)now->message;
    struct view view = {.rows = arena_alloc(arena, (r->n_groups + 1) * sizeof(struct row)), .count = r->n_groups};
    for (size_t i = 0; i < r->n_groups; i++) {
        const Kedgepb__UsageGroup *group = r->groups[i];
        view.rows[i] = (struct row){group, top_usage_writes(now, before, group), top_usage_reads(now, before, group)};
    }
    view.all = (struct row){r->all, top_usage_writes(now, before, NULL), top_usage_reads(now, before, NULL)};
    qsort_r(view.rows, view.count, sizeof *view.rows, compare_rows, &order);
    return view;
}

static int compare_live_bytes(const void *a, const void *b)
{
    const Kedgepb__UsageGroup *x = ((const struct row *)a)->group, *y = ((const struct row *)b)->group;
    return x->bytes != y->bytes
               ? (x->bytes < y->bytes ? 1 : -1)
               : bytes_compare(bytes_of(x->name.data, x->name.len), bytes_of(y->name.data, y->name.len));
}

/* The groups that have live keys, by the size of those. */
static struct view live_view(struct arena *arena, const struct view *view)
{
    struct view live = {.rows = arena_alloc(arena, (view->count + 1) * sizeof(struct row))};
    for (size_t i = 0; i < view->count; i++) {
        if (view->rows[i].group->keys > 0) {
            live.rows[live.count++] = view->rows[i];
        }
    }
    qsort(live.rows, live.count, sizeof *live.rows, compare_live_bytes);
    return live;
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
#define NARROW 42
#define WIDE 62
#define LEAST_NAME 48

static const char *qualified(struct arena *arena, const struct top_rate *rate, const char *value)
{
    return rate->extent == TOP_UNKNOWN ? "-" : rate->extent == TOP_PARTIAL ? arena_printf(arena, "%s+", value) : value;
}

static const char *rate_text(struct arena *arena, const struct top_rate *rate)
{
    return qualified(arena, rate, human_number(arena, rate->per_s));
}

static void print_rate(struct buffer *out, struct arena *arena, const struct top_rate *rate, int width, bool wide)
{
    buffer_printf(out, " %*s", width, rate_text(arena, rate));
    if (wide) {
        buffer_printf(out, " %9s", qualified(arena, rate, human_bytes(arena, (uint64_t)rate->bytes_per_s)));
    }
}

static const char *history_text(struct arena *arena, const Kedgepb__UsageGroup *group, const char *if_unknown)
{
    return group->history_known ? human_bytes(arena, group->history_bytes) : if_unknown;
}

static void print_view(const struct top_screen *screen, const struct view *view)
{
    struct buffer *out = screen->out;
    struct arena *arena = screen->arena;
    bool wide = screen->columns >= WIDE + LEAST_NAME;
    size_t before = wide ? WIDE : NARROW, max_width = screen->columns > before + 10 ? screen->columns - before : 10;
    top_headings(screen, arena_printf(arena, "%8s %6s %8s%s %7s%s HISTORY  KEYS THAT BEGIN WITH", "KEYS", "SIZE",
                                      "WRITES/S", wide ? " WRITTEN/S" : "", "READS/S", wide ? "    READ/S" : ""));
    for (size_t i = 0; i < view->count && i < screen->lines; i++) {
        const struct row *row = &view->rows[i];
        buffer_printf(out, "%8" PRIu64 " %6s", row->group->keys, human_bytes(arena, row->group->bytes));
        print_rate(out, arena, &row->writes, 8, wide);
        print_rate(out, arena, &row->reads, 7, wide);
        buffer_printf(out, " %7s  ", history_text(arena, row->group, "-"));
        print_name(out, arena, row->group, max_width);
    }
}

/* Scripts rely on these columns and on the order of the rows, so large histories get lines of their own. */
static void print_for_scripts(const struct top_screen *screen, const struct view *view, bool by_bytes)
{
    struct buffer *out = screen->out;
    struct arena *arena = screen->arena;
    const struct view table = by_bytes ? live_view(arena, view) : *view;
    top_headings(screen, "     KEYS      SIZE  WRITES/S WRITTEN/S   READS/S    READ/S  KEYS THAT BEGIN WITH");
    for (size_t i = 0; i < table.count; i++) {
        const struct row *row = &table.rows[i];
        buffer_printf(out, "%9" PRIu64 " %9s", row->group->keys, human_bytes(arena, row->group->bytes));
        print_rate(out, arena, &row->writes, 9, true);
        print_rate(out, arena, &row->reads, 9, true);
        buffer_printf(out, "  ");
        print_name(out, arena, row->group, SIZE_MAX);
    }
    for (size_t i = 0; by_bytes && i < view->count && i < HISTORY_NOTES; i++) {
        const Kedgepb__UsageGroup *group = view->rows[i].group;
        if (group->history_bytes >= HISTORY_NOTE_BYTES) {
            buffer_printf(out, "# history: %s under ", human_bytes(arena, group->history_bytes));
            print_name(out, arena, group, SIZE_MAX);
        }
    }
}

/* --- the views ---------------------------------------------------------------------------------------------------- */

static const char *ask(struct top *top, struct top_answer *answer)
{
    Kedgepb__UsageRequest request = KEDGEPB__USAGE_REQUEST__INIT;
    struct cli_call *call = top->s.call;
    request.prefix = call->arg_count == 1 ? session_arg(call, 0) : session_bytes("");
    request.depth = (uint32_t)cli_number(call, "depth");
    request.limit = ASKED;
    request.order = top->page == top_groups ? KEDGEPB__USAGE_REQUEST__ORDER__STORED
                                            : (Kedgepb__UsageRequest__Order)(top->page - top_groups);
    const char *error =
        top_ask(top, "/kedgepb.Insight/Usage", &request.base, &kedgepb__usage_response__descriptor, answer);
    for (size_t i = 0; i < answer->part_count; i++) {
        if (((const Kedgepb__UsageResponse *)answer->parts[i].message)->all == NULL) {
            return "the server's response contains no usage total";
        }
    }
    answer->message = error == NULL ? &top_usage_merge(answer, request.order)->base : NULL;
    return error;
}

static void print(const struct top *top, const struct top_answer *now, const struct top_answer *before,
                  const struct top_screen *screen)
{
    struct view view = view_of(screen->arena, now, before, (unsigned)(top->page - top_groups));
    if (screen->lines != SIZE_MAX) {
        buffer_printf(
            screen->out, "%" PRIu64 " keys, %s, %s history, %s writes/s, %s reads/s; by %s\n", view.all.group->keys,
            human_bytes(screen->arena, view.all.group->bytes), history_text(screen->arena, view.all.group, "unknown"),
            rate_text(screen->arena, &view.all.writes), rate_text(screen->arena, &view.all.reads), top->page->by);
    }
    if (isatty(STDOUT_FILENO)) {
        print_view(screen, &view);
    } else {
        print_for_scripts(screen, &view, top->page == top_groups);
    }
    const uint64_t groups = ((const Kedgepb__UsageResponse *)now->message)->group_count;
    if (screen->lines == SIZE_MAX && groups > view.count) {
        fprintf(stderr, "Only %zu of %" PRIu64 " groups are shown; give a prefix to see others\n", view.count, groups);
    }
}

const struct top_page top_groups[TOP_GROUPS] = {
    {'2', "bytes", true, ask, print},
    {0, "keys", true, ask, print},
    {0, "writes", true, ask, print},
    {0, "reads", true, ask, print},
};

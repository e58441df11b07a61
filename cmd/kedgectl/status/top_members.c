/* The views of top that query every member: members, clients, watchers and events. */
#include "base/text/human.h"
#include "base/text/terminal.h"
#include "cmd/kedgectl/status/status.h"
#include "cmd/kedgectl/status/top.h"
#include "cmd/kedgectl/status/usage.h"
#include "grpc/status/overview.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* --- requests ----------------------------------------------------------------------------------------------------- */

static void *join(struct arena *arena, void *list, size_t *count, void *more, size_t more_count)
{
    void **all = arena_alloc(arena, (*count + more_count + 1) * sizeof *all);
    memcpy(all, *count == 0 ? (void *)&all : list, *count * sizeof *all);
    memcpy(all + *count, more_count == 0 ? (void *)&all : more, more_count * sizeof *all);
    *count += more_count;
    return all;
}

/* Merges one member's response into `all`, and labels each item with that member. */
static void add(struct arena *arena, Kedgepb__ActivityResponse *all, const Kedgepb__ActivityResponse *one)
{
    for (size_t i = 0; i < one->n_clients; i++) {
        one->clients[i]->member = one->member;
    }
    for (size_t i = 0; i < one->n_watches; i++) {
        one->watches[i]->member = one->member;
    }
    for (size_t i = 0; i < one->n_events; i++) {
        one->events[i]->member = one->member;
    }
    all->clients = join(arena, all->clients, &all->n_clients, one->clients, one->n_clients);
    all->watches = join(arena, all->watches, &all->n_watches, one->watches, one->n_watches);
    all->events = join(arena, all->events, &all->n_events, one->events, one->n_events);
}

static int busier(const void *a, const void *b)
{
    const Kedgepb__Client *x = *(Kedgepb__Client *const *)a, *y = *(Kedgepb__Client *const *)b;
    return (x->calls_per_s < y->calls_per_s) - (x->calls_per_s > y->calls_per_s);
}

static int more_behind(const void *a, const void *b)
{
    const Kedgepb__WatchStream *x = *(Kedgepb__WatchStream *const *)a, *y = *(Kedgepb__WatchStream *const *)b;
    return x->waiting_bytes != y->waiting_bytes ? (x->waiting_bytes < y->waiting_bytes ? 1 : -1)
                                                : (x->watchers < y->watchers) - (x->watchers > y->watchers);
}

static int newer(const void *a, const void *b)
{
    const Kedgepb__Event *x = *(Kedgepb__Event *const *)a, *y = *(Kedgepb__Event *const *)b;
    return (x->time < y->time) - (x->time > y->time);
}

static top_print print_clients, print_watchers, print_events;

static const char *ask_activity(struct top *top, struct top_answer *answer)
{
    Kedgepb__ActivityRequest request = KEDGEPB__ACTIVITY_REQUEST__INIT;
    Kedgepb__ActivityResponse *all = arena_alloc(&answer->arena, sizeof *all);
    const char *error =
        top_ask(top, "/kedgepb.Insight/Activity", &request.base, &kedgepb__activity_response__descriptor, answer);
    if (error != NULL) {
        return error;
    }
    kedgepb__activity_response__init(all);
    all->missing = arena_printf(&answer->arena, "%s", answer->missing == NULL ? "" : answer->missing);
    for (size_t i = 0; i < answer->part_count; i++) {
        const Kedgepb__ActivityResponse *one = (const Kedgepb__ActivityResponse *)answer->parts[i].message;
        all->header = one->header;
        add(&answer->arena, all, one);
    }
    all->n_clients = top->page->print == print_clients ? all->n_clients : 0; /* keep only this view's data */
    all->n_watches = top->page->print == print_watchers ? all->n_watches : 0;
    all->n_events = top->page->print == print_events ? all->n_events : 0;
    qsort(all->clients, all->n_clients, sizeof *all->clients, busier);
    qsort(all->watches, all->n_watches, sizeof *all->watches, more_behind);
    qsort(all->events, all->n_events, sizeof *all->events, newer);
    answer->message = &all->base;
    return NULL;
}

static const char *ask_members(struct top *top, struct top_answer *answer)
{
    struct status *status = arena_alloc(&answer->arena, sizeof *status);
    const char *error = status_collect(&top->s, status);
    if (error == NULL && status->overview.healthy) {
        status_try_read(&top->s, status);
    }
    answer->message = error == NULL ? &status->overview.base : NULL;
    return error;
}

/* --- printing ----------------------------------------------------------------------------------------------------- */

/* Member names take few columns in a narrow window, so that the columns after them stay visible. */
static const char *member_name(const struct top_screen *screen, const char *name)
{
    enum { WIDEST = 14, WIDE_WINDOW = 120 };
    const char *text = usage_text(screen->arena, name);
    return screen->columns >= WIDE_WINDOW ? text : terminal_shorten(screen->arena, text, WIDEST);
}

static int widen(const struct top_screen *screen, int width, const char *name)
{
    int needed = (int)terminal_width(member_name(screen, name));
    return needed > width ? needed : width;
}

static const char *member_cell(const struct top_screen *screen, const char *name, int width)
{
    const char *text = member_name(screen, name);
    return arena_printf(screen->arena, "%s%*s", text, width - (int)terminal_width(text), "");
}

static void print_members(const struct top *top, const struct top_answer *now, const struct top_answer *before,
                          const struct top_screen *screen)
{
    (void)top;
    (void)before;
    overview_window((const Kedgepb__Overview *)now->message, screen->color, screen->lines, screen->columns,
                    screen->out);
}

static const Kedgepb__Client *find(const Kedgepb__ActivityResponse *r, const Kedgepb__Client *wanted)
{
    for (size_t i = 0; i < r->n_clients; i++) {
        const Kedgepb__Client *c = r->clients[i];
        if (strcmp(c->address, wanted->address) == 0 && strcmp(c->common_name, wanted->common_name) == 0 &&
            c->calls <= wanted->calls && c->bytes <= wanted->bytes) {
            return c;
        }
    }
    return NULL;
}

/* Uses the member's clock if it reports one, because a response can arrive late. */
static double seconds_between(const struct top_part *now, const struct top_part *before)
{
    const Kedgepb__ActivityResponse *to = (const Kedgepb__ActivityResponse *)now->message;
    const Kedgepb__ActivityResponse *from = (const Kedgepb__ActivityResponse *)before->message;
    if (from->now_ms == 0 || to->now_ms == 0) {
        return top_seconds(now, before);
    }
    return ((double)to->now_ms - (double)from->now_ms) / 1000;
}

/* Computes each client's rates from the two samples. A new client keeps the rates that its member reports. */
static void settle_rates(const struct top_part *now, const struct top_part *before)
{
    const Kedgepb__ActivityResponse *r = (const Kedgepb__ActivityResponse *)now->message;
    double seconds = before == NULL ? 0 : seconds_between(now, before);
    for (size_t i = 0; i < r->n_clients && seconds > 0; i++) {
        Kedgepb__Client *client = r->clients[i];
        const Kedgepb__Client *then = find((const Kedgepb__ActivityResponse *)before->message, client);
        if (then != NULL) {
            client->calls_per_s = (double)(client->calls - then->calls) / seconds;
            client->bytes_per_s = (double)(client->bytes - then->bytes) / seconds;
        }
    }
}

static void print_clients(const struct top *top, const struct top_answer *now, const struct top_answer *before,
                          const struct top_screen *screen)
{
    const Kedgepb__ActivityResponse *r = (const Kedgepb__ActivityResponse *)now->message;
    (void)top;
    for (size_t i = 0; i < now->part_count; i++) {
        settle_rates(&now->parts[i], top_part_of(before, now->parts[i].member_id));
    }
    qsort(r->clients, r->n_clients, sizeof *r->clients, busier);
    int width = 10;
    for (size_t i = 0; i < r->n_clients; i++) {
        width = widen(screen, width, r->clients[i]->member);
    }
    top_headings(screen, arena_printf(screen->arena, "%9s %9s %9s  %-*s  %s", "CALLS/S", "ANSWERS/S", "STREAMS", width,
                                      "MEMBER", "CLIENT"));
    for (size_t i = 0; i < r->n_clients; i++) {
        const Kedgepb__Client *c = r->clients[i];
        buffer_printf(screen->out, "%9s %9s %9" PRIu64 "  %s  %s%s%s\n", human_number(screen->arena, c->calls_per_s),
                      human_bytes(screen->arena, (uint64_t)c->bytes_per_s), c->streams,
                      member_cell(screen, c->member, width), c->address, *c->common_name == '\0' ? "" : "  ",
                      usage_name(screen->arena, bytes_str(c->common_name)));
    }
}

static void print_watchers(const struct top *top, const struct top_answer *now, const struct top_answer *before,
                           const struct top_screen *screen)
{
    const Kedgepb__ActivityResponse *r = (const Kedgepb__ActivityResponse *)now->message;
    (void)top;
    (void)before;
    int width = 8;
    for (size_t i = 0; i < r->n_watches; i++) {
        width = widen(screen, width, r->watches[i]->member);
    }
    top_headings(screen, arena_printf(screen->arena, "%8s %8s %8s  %-*s  %-21s  %s", "WATCHERS", "BEHIND", "WAITING",
                                      width, "MEMBER", "CLIENT", "ONE OF THEM"));
    for (size_t i = 0; i < r->n_watches; i++) {
        const Kedgepb__WatchStream *w = r->watches[i];
        buffer_printf(screen->out, "%8" PRIu64 " %8" PRIu64 " %8s  %s  %-21s  %s\n", w->watchers, w->behind,
                      human_bytes(screen->arena, w->waiting_bytes), member_cell(screen, w->member, width), w->address,
                      usage_name(screen->arena, bytes_of(w->key.data, w->key.len)));
    }
}

static void print_events(const struct top *top, const struct top_answer *now, const struct top_answer *before,
                         const struct top_screen *screen)
{
    const Kedgepb__ActivityResponse *r = (const Kedgepb__ActivityResponse *)now->message;
    (void)top;
    (void)before;
    int width = 10;
    for (size_t i = 0; i < r->n_events; i++) {
        width = widen(screen, width, r->events[i]->member);
    }
    top_headings(screen, arena_printf(screen->arena, "%-20s  %-*s  %s", "TIME", width, "SEEN BY", "WHAT HAPPENED"));
    for (size_t i = 0; i < r->n_events; i++) {
        const Kedgepb__Event *event = r->events[i];
        buffer_printf(screen->out, "%-20s  %s  %s\n", human_time(screen->arena, event->time),
                      member_cell(screen, event->member, width), usage_text(screen->arena, event->text));
    }
}

const struct top_page top_members[TOP_MEMBERS] = {
    {'1', NULL, false, ask_members, print_members},
    {'3', "clients", true, ask_activity, print_clients},
    {'4', "watchers", false, ask_activity, print_watchers},
    {'5', "events", false, ask_activity, print_events},
};

/* The panels for events, the stages of a write, clients and watches. */
#include "grpc/status/console/page_impl.h"

#define MOST_EVENTS 50
#define SAME_EVENT_S 3 /* members notice an event in different seconds, and their clocks differ */

struct merged_event {
    const Kedgepb__Event *event;
    bool *seen; /* indexed by member */
};

/* Takes the newest event that is left. at[i] is the number of member i's events that were taken. */
static const Kedgepb__Event *take_newest(const Kedgepb__Overview *o, size_t *at, size_t *member)
{
    const Kedgepb__Event *newest = NULL;
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__Vitals *vitals = o->members[i]->said;
        if (vitals != NULL && at[i] < vitals->n_events &&
            (newest == NULL || vitals->events[at[i]]->time > newest->time)) {
            newest = vitals->events[at[i]];
            *member = i;
        }
    }
    if (newest != NULL) {
        at[*member]++;
    }
    return newest;
}

static bool is_same_event(const struct merged_event *newer, const Kedgepb__Event *event, size_t member)
{
    return !newer->seen[member] && (uint64_t)newer->event->time - (uint64_t)event->time <= SAME_EVENT_S &&
           strcmp(newer->event->text, event->text) == 0;
}

static size_t merge_events(struct page *p, struct merged_event *merged)
{
    const Kedgepb__Overview *o = p->overview;
    size_t *at = arena_zalloc(p->arena, (o->n_members + 1) * sizeof *at);
    size_t count = 0, member = 0;
    for (const Kedgepb__Event *event; (event = take_newest(o, at, &member)) != NULL;) {
        size_t i = 0;
        while (i < count && !is_same_event(&merged[i], event, member)) {
            i++;
        }
        if (i == MOST_EVENTS) {
            continue;
        }
        if (i == count) {
            merged[count++] = (struct merged_event){event, arena_zalloc(p->arena, o->n_members * sizeof(bool))};
        }
        merged[i].seen[member] = true;
    }
    return count;
}

void section_events(struct page *p)
{
    static const char *const headings[] = {"Time (UTC)", "Event", "Reported by", NULL};
    const Kedgepb__Overview *o = p->overview;
    struct merged_event merged[MOST_EVENTS];
    const size_t count = merge_events(p, merged);
    html_panel(p, "events", "Events", "of all members, newest first");
    html_table(p, headings);
    for (size_t i = 0; i < count; i++) {
        const char *members = "";
        size_t seen = 0;
        for (size_t m = 0; m < o->n_members; m++) {
            seen += merged[i].seen[m];
            members = merged[i].seen[m] ? text_list(p, members, text_member(p, o->members[m])) : members;
        }
        html(p, "<tr><td class=\"when\">%s</td><td>%s</td><td class=\"muted\">%s</td></tr>",
             text_utc(p, "%b %d %T", merged[i].event->time), merged[i].event->text,
             seen > 1 && seen == o->n_members ? "all members" : members);
    }
    html_table_end(p);
    html(p, "</section>");
}

static const char *on_this_member(struct page *p)
{
    return arena_printf(p->arena, "on %s", text_name(p, p->overview->asked));
}

void section_stages(struct page *p)
{
    static const char *const headings[] = {"Stage", "", ">p50", ">p99", NULL};
    const Kedgepb__Overview *o = p->overview;
    double slowest_ms = 0;
    if (o->n_stages == 0) {
        return;
    }
    for (size_t i = 0; i < o->n_stages; i++) {
        slowest_ms = o->stages[i]->most_ms > slowest_ms ? o->stages[i]->most_ms : slowest_ms;
    }
    html_panel(p, "stages", "Write latency by stage", on_this_member(p));
    html_table(p, headings);
    for (size_t i = 0; i < o->n_stages; i++) {
        html(p, "<tr><td>%s</td><td class=\"share\">", o->stages[i]->name);
        html_bar(p, slowest_ms > 0 ? o->stages[i]->most_ms / slowest_ms : 0);
        html(p, "</td><td class=\"number\">%s</td><td class=\"number\">%s</td></tr>",
             text_latency(p, o->stages[i]->half_ms), text_latency(p, o->stages[i]->most_ms));
    }
    html_table_end(p);
    html(p, "</section>");
}

void section_clients(struct page *p)
{
    static const char *const headings[] = {"Host",     "Certificate", ">Connections", ">Calls/s", ">Sent/s",
                                           ">Streams", NULL};
    const Kedgepb__Overview *o = p->overview;
    if (o->n_client_hosts == 0) {
        return;
    }
    html_panel(p, "clients", "Clients", on_this_member(p));
    html_table(p, headings);
    for (size_t i = 0; i < o->n_client_hosts; i++) {
        const Kedgepb__Client *c = o->client_hosts[i];
        html(p,
             "<tr><td class=\"key\">%s</td><td>%s</td><td class=\"number\">%s</td><td class=\"number\">%s</td>"
             "<td class=\"number\">%s</td><td class=\"number\">%s</td></tr>",
             text_name(p, c->address), *c->common_name == '\0' ? "–" : text_name(p, c->common_name),
             c->connections == 0 ? "–" : text_count(p, c->connections), human_number(p->arena, c->calls_per_s),
             human_bytes(p->arena, (uint64_t)c->bytes_per_s), text_count(p, c->streams));
    }
    html_table_end(p);
    html(p, "</section>");
}

void section_watches(struct page *p)
{
    static const char *const headings[] = {"Client", "Example key", ">Watchers", ">Behind", ">Queued", NULL};
    const Kedgepb__Overview *o = p->overview;
    if (o->n_watches == 0) {
        return;
    }
    html_panel(p, "watches", "Watches", on_this_member(p));
    html_table(p, headings);
    for (size_t i = 0; i < o->n_watches; i++) {
        const Kedgepb__WatchStream *w = o->watches[i];
        html(p,
             "<tr><td class=\"key\">%s</td><td class=\"key\">%s</td><td class=\"number\">%s</td>"
             "<td class=\"number\">%s</td><td class=\"number\">%s</td></tr>",
             text_name(p, w->address), text_key(p, w->key), text_count(p, w->watchers), text_count(p, w->behind),
             human_bytes(p->arena, w->waiting_bytes));
    }
    html_table_end(p);
    html(p, "<p class=\"muted\">Behind is the number of watchers that are catching up. Queued counts the events in "
            "memory, without those that are still to be read from the history.</p>");
    html(p, "</section>");
}

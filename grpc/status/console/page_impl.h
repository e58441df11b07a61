/* Declarations that the console's sections share. */
#ifndef GRPC_STATUS_CONSOLE_PAGE_IMPL_H
#define GRPC_STATUS_CONSOLE_PAGE_IMPL_H

#include "base/arena.h"
#include "base/text/human.h"
#include "grpc/insight.pb-c.h"

struct page {
    struct buffer *out;
    struct arena *arena;
    const Kedgepb__Overview *overview;
    const Kedgepb__Vitals *own;            /* of the member that serves the page; never NULL */
    const Kedgepb__MemberOverview *leader; /* NULL = none */
    int64_t now_s;
};

/* Each state has a color, an icon and a word, so that color is never the only indicator. */
enum state { STATE_OK, STATE_WARNING, STATE_CRITICAL, STATE_NEUTRAL };

/* --- markup.c ----------------------------------------------------------------------------------------------------- */

/* Appends markup. Every %s is escaped, so no argument can add markup. The other conversions are %d, %zu, %f (with one
 * decimal) and %%. */
void html(struct page *p, const char *format, ...) __attribute__((format(printf, 2, 3)));

enum state state_of(Kedgepb__Severity severity);
const char *state_class(enum state state);
void html_icon(struct page *p, enum state state);
void html_badge(struct page *p, enum state state, const char *word);
void html_bar(struct page *p, double fraction);
void html_time(struct page *p, int64_t time_s); /* how long ago or from now, with the exact time as a tooltip */

/* Opens a panel. The caller closes it with </section>. */
void html_panel(struct page *p, const char *id, const char *title, const char *subtitle);
/* The headings end with NULL. One that begins with '>' is aligned right. */
void html_table(struct page *p, const char *const *headings);
void html_table_end(struct page *p);

const char *text_name(struct page *p, const char *name); /* cut to ESCAPE_NAME */
const char *text_key(struct page *p, ProtobufCBinaryData key);
const char *text_member(struct page *p, const Kedgepb__MemberOverview *member);
const char *text_count(struct page *p, uint64_t count); /* "12,345" */
const char *text_latency(struct page *p, double ms);    /* "240 µs", "1.3 ms", "2.5 s" */
const char *text_utc(struct page *p, const char *strftime_format, int64_t time_s);
const char *text_list(struct page *p, const char *list, const char *item); /* "a, b"; list may be "" */

/* NULL if the member did not respond, or is a server that reports nothing. */
const Kedgepb__Vitals *vitals_of(const Kedgepb__MemberOverview *member);

/* --- the sections ------------------------------------------------------------------------------------------------- */

void section_summary(struct page *p);
void section_figures(struct page *p);
void section_members(struct page *p);
void section_charts(struct page *p);
void section_storage(struct page *p);
void section_backups(struct page *p);
void section_certificates(struct page *p);
void section_events(struct page *p);
void section_stages(struct page *p);
void section_clients(struct page *p);
void section_watches(struct page *p);

/* --- assets.c ----------------------------------------------------------------------------------------------------- */

extern const char console_style[], console_script[], console_troubleshooting_html[], console_runbook_html[];

#endif

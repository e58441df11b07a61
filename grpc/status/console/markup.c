/* Escaped output, and the small elements and texts that every section uses. */
#include "base/check.h"
#include "base/text/escape.h"
#include "grpc/status/console/page_impl.h"
#include <inttypes.h>
#include <stdarg.h>
#include <time.h>

#define TEXT_BYTES 4096

void html(struct page *p, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    for (const char *at; (at = strchr(format, '%')) != NULL; format = at + (at[1] == 'z' ? 3 : 2)) {
        buffer_append(p->out, format, (size_t)(at - format));
        if (at[1] == 's') {
            escape_html(p->out, bytes_str(va_arg(args, const char *)), TEXT_BYTES);
        } else if (at[1] == 'd') {
            buffer_printf(p->out, "%d", va_arg(args, int));
        } else if (at[1] == 'z') {
            buffer_printf(p->out, "%zu", va_arg(args, size_t));
        } else if (at[1] == 'f') {
            buffer_printf(p->out, "%.1f", va_arg(args, double));
        } else {
            CHECK(at[1] == '%');
            buffer_append(p->out, "%", 1);
        }
    }
    va_end(args);
    buffer_append(p->out, format, strlen(format));
}

/* --- elements ----------------------------------------------------------------------------------------------------- */

enum state state_of(Kedgepb__Severity severity)
{
    return severity == KEDGEPB__SEVERITY__OK        ? STATE_OK
           : severity == KEDGEPB__SEVERITY__WARNING ? STATE_WARNING
                                                    : STATE_CRITICAL;
}

const char *state_class(enum state state)
{
    static const char *const names[] = {"ok", "warning", "critical", "neutral"};
    return names[state];
}

void html_icon(struct page *p, enum state state)
{
    html(p, "<svg class=\"icon\" aria-hidden=\"true\"><use href=\"#icon-%s\"/></svg>", state_class(state));
}

void html_badge(struct page *p, enum state state, const char *word)
{
    html(p, "<span class=\"badge %s\">", state_class(state));
    html_icon(p, state);
    html(p, "<span>%s</span></span>", word);
}

/* An SVG, because the Content-Security-Policy forbids style attributes. */
void html_bar(struct page *p, double fraction)
{
    const double percent = fraction > 1 ? 100 : fraction > 0.005 ? 100 * fraction : fraction > 0 ? 0.5 : 0;
    html(p, "<svg class=\"bar\" aria-hidden=\"true\"><rect width=\"%f%%\" height=\"100%%\"/></svg>", percent);
}

void html_time(struct page *p, int64_t time_s)
{
    const bool past = time_s <= p->now_s;
    const uint64_t seconds = past ? (uint64_t)p->now_s - (uint64_t)time_s : (uint64_t)time_s - (uint64_t)p->now_s;
    html(p, "<time title=\"%s\">%s%s%s</time>", human_time(p->arena, time_s), past ? "" : "in ",
         human_ms(p->arena, seconds * 1000), past ? " ago" : "");
}

void html_panel(struct page *p, const char *id, const char *title, const char *subtitle)
{
    html(p, "\n<section class=\"panel\" id=\"%s\"><header><h2>%s</h2><span>%s</span></header>", id, title, subtitle);
}

void html_table(struct page *p, const char *const *headings)
{
    html(p, "<div class=\"scroll\"><table><thead><tr>");
    for (; *headings != NULL; headings++) {
        const bool right = **headings == '>';
        html(p, "<th class=\"%s\">%s</th>", right ? "number" : "", *headings + right);
    }
    html(p, "</tr></thead><tbody>");
}

void html_table_end(struct page *p)
{
    html(p, "</tbody></table></div>");
}

/* --- texts -------------------------------------------------------------------------------------------------------- */

const char *text_name(struct page *p, const char *name)
{
    return escape_text_into(arena_alloc(p->arena, ESCAPE_NAME + 1), ESCAPE_NAME + 1, bytes_str(name));
}

const char *text_key(struct page *p, ProtobufCBinaryData key)
{
    return escape_text_into(arena_alloc(p->arena, ESCAPE_NAME + 1), ESCAPE_NAME + 1, bytes_of(key.data, key.len));
}

const char *text_member(struct page *p, const Kedgepb__MemberOverview *member)
{
    return *member->name == '\0' ? arena_printf(p->arena, "%" PRIx64, member->id) : text_name(p, member->name);
}

const char *text_count(struct page *p, uint64_t count)
{
    const char *groups = "";
    for (; count >= 1000; count /= 1000) {
        groups = arena_printf(p->arena, ",%03" PRIu64 "%s", count % 1000, groups);
    }
    return arena_printf(p->arena, "%" PRIu64 "%s", count, groups);
}

const char *text_latency(struct page *p, double ms)
{
    if (ms <= 0) {
        return "0 ms";
    }
    return ms < 0.9995  ? arena_printf(p->arena, "%.0f µs", ms * 1000)
           : ms < 999.5 ? arena_printf(p->arena, "%s ms", human_number(p->arena, ms))
                        : arena_printf(p->arena, "%s s", human_number(p->arena, ms / 1000));
}

const char *text_utc(struct page *p, const char *strftime_format, int64_t time_s)
{
    const time_t at = (time_t)time_s;
    struct tm utc;
    char text[64] = "";
    if (gmtime_r(&at, &utc) != NULL) {
        strftime(text, sizeof text, strftime_format, &utc);
    }
    return arena_printf(p->arena, "%s", text);
}

const char *text_list(struct page *p, const char *list, const char *item)
{
    return *list == '\0' ? item : arena_printf(p->arena, "%s, %s", list, item);
}

const Kedgepb__Vitals *vitals_of(const Kedgepb__MemberOverview *member)
{
    return member->said != NULL && member->said->id != 0 ? member->said : NULL;
}

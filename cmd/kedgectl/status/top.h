/* The views of top. top_groups.c shows groups of keys. top_members.c shows per-member data: health, clients,
 * watchers and events. */
#ifndef CMD_KEDGECTL_STATUS_TOP_H
#define CMD_KEDGECTL_STATUS_TOP_H

#include "base/text/terminal.h"
#include "cmd/common/session.h"

/* One sample. Rates are computed from two samples. */
struct top_answer {
    const ProtobufCMessage *message; /* NULL: there is none */
    const char *missing;             /* which data is missing, and why; NULL = none */
    uint64_t at_ns;
    struct arena arena; /* owns all of the above */
};

/* The output area. On a terminal, output is clipped to the window. */
struct top_screen {
    struct buffer *out;
    struct arena *arena;
    size_t lines, columns;
    bool color;
};

struct top {
    struct session s;
    const struct top_page *page;
    const char *const *endpoints; /* of all members; NULL = not asked for yet */
    size_t endpoint_count;
};

/* `before` is the previous sample, or the same one if there is none. */
typedef void top_print(const struct top *top, const struct top_answer *now, const struct top_answer *before,
                       const struct top_screen *screen);

/* One view. `begin` and `ask` return NULL or an error message. */
struct top_page {
    char key;                              /* selects the view on a terminal */
    const char *by;                        /* the value of --by; NULL = only available on a terminal */
    bool has_rates;                        /* needs two samples */
    const char *(*begin)(struct top *top); /* runs before each sample; its results persist. May be NULL */
    const char *(*ask)(struct top *top, struct top_answer *answer);
    top_print *print;
};

/* The keys view has four entries, one for each Kedgepb__UsageRequest__Order. */
extern const struct top_page top_groups[], top_members[];
enum { TOP_GROUPS = 4, TOP_MEMBERS = 4 };

/* Prints the headings of a table. */
static inline void top_headings(const struct top_screen *screen, const char *line)
{
    buffer_printf(screen->out, "%s\n", terminal_paint(screen->arena, screen->color, TERMINAL_BOLD, line));
}

/* Returns the seconds between two samples, or 0 if they are the same. */
static inline double top_seconds(const struct top_answer *now, const struct top_answer *before)
{
    return (double)(now->at_ns - before->at_ns) / 1e9;
}

#endif

/* What top shows, a file for each kind of lines: top_groups.c has groups of keys, top_members.c what only the members
 * know: how they are, who is connected, who watches, what has happened. */
#ifndef CMD_KEDGECTL_STATUS_TOP_H
#define CMD_KEDGECTL_STATUS_TOP_H

#include "cmd/common/session.h"

/* One answer. Rates come from two of them. */
struct top_answer {
    const ProtobufCMessage *message; /* NULL: there is none */
    const char *missing;             /* what is not in it, and why; NULL = nothing */
    uint64_t at_ns;
    struct arena arena; /* in which all of it lies */
};

/* Where lines are printed; on a terminal only as much as it has room for. */
struct top_screen {
    struct buffer *out;
    struct arena *arena;
    size_t lines, columns;
};

struct top {
    struct session s;
    const struct top_page *page;
    const char *const *endpoints; /* of all members; NULL = not asked for yet */
    size_t endpoint_count;
};

/* before: the answer before, or the same one. */
typedef void top_print(const struct top *top, const struct top_answer *now, const struct top_answer *before,
                       const struct top_screen *screen);

/* begin and ask: NULL, or what is in the way. */
struct top_page {
    char key;                              /* that brings it on a terminal */
    const char *by;                        /* --by; NULL = only a terminal has it */
    bool has_rates;                        /* one answer alone has less to say */
    const char *(*begin)(struct top *top); /* before each question; what it finds out stays. May be NULL */
    const char *(*ask)(struct top *top, struct top_answer *answer);
    top_print *print;
};

/* Groups of keys are one page in four orders, those of Kedgepb__UsageRequest__Order. */
extern const struct top_page top_groups[], top_members[];
enum { TOP_GROUPS = 4, TOP_MEMBERS = 4 };

/* Seconds between the two; 0 = they are the same. */
static inline double top_seconds(const struct top_answer *now, const struct top_answer *before)
{
    return (double)(now->at_ns - before->at_ns) / 1e9;
}

#endif

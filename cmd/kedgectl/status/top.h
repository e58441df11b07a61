/* The views of top. top_groups.c shows groups of keys. top_members.c shows per-member data: health, clients,
 * watchers and events. */
#ifndef CMD_KEDGECTL_STATUS_TOP_H
#define CMD_KEDGECTL_STATUS_TOP_H

#include "base/text/terminal.h"
#include "cmd/common/session.h"

/* One member's response. */
struct top_part {
    uint64_t member_id, at_ns;
    const ProtobufCMessage *message;
};

/* One sample. Rates are computed from two samples. */
struct top_answer {
    const ProtobufCMessage *message; /* NULL: there is none */
    const char *missing;             /* which data is missing, and why; NULL = none */
    struct top_part *parts;          /* what `message` was merged from */
    size_t part_count;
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
    const Etcdserverpb__MemberListResponse *members; /* NULL = unknown */
    struct arena members_arena;
};

/* `before` is the previous sample, or the same one if there is none. */
typedef void top_print(const struct top *top, const struct top_answer *now, const struct top_answer *before,
                       const struct top_screen *screen);

/* One view. `ask` returns NULL or an error message. */
struct top_page {
    char key;       /* selects the view on a terminal */
    const char *by; /* the value of --by; NULL = only available on a terminal */
    bool has_rates; /* needs two samples */
    const char *(*ask)(struct top *top, struct top_answer *answer);
    top_print *print;
};

/* The keys view has four entries, one for each sort order. */
extern const struct top_page top_groups[], top_members[];
enum { TOP_GROUPS = 4, TOP_MEMBERS = 4 };

/* Asks every member, and sets the answer's `parts` and `missing`. The response type must start with a header. Returns
 * NULL, or an error message if no member responds. */
const char *top_ask(struct top *top, const char *method, const ProtobufCMessage *request,
                    const ProtobufCMessageDescriptor *type, struct top_answer *answer);
/* NULL if the member did not respond. */
const struct top_part *top_part_of(const struct top_answer *answer, uint64_t member_id);

/* Prints the headings of a table. */
static inline void top_headings(const struct top_screen *screen, const char *line)
{
    buffer_printf(screen->out, "%s\n", terminal_paint(screen->arena, screen->color, TERMINAL_BOLD, line));
}

/* Returns the seconds between two responses, or 0 if they are the same. */
static inline double top_seconds(const struct top_part *now, const struct top_part *before)
{
    return (double)(now->at_ns - before->at_ns) / 1e9;
}

#endif

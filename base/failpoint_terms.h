/* gofail's language for what a failpoint does:
 *
 *     assignments  name "=" terms { ";" name "=" terms }
 *     terms        term { "->" term }
 *     term         [ count "*" ] [ percent "%" ] action [ "(" [ value ] ")" ]     count and percent in either order
 *     action       "off" | "return" | "sleep" | "panic" | "print"
 *     value        integer | "true" | "false" | a string in double quotes, without escapes
 *
 * The parsers return NULL on success, or an error text. Results and errors live as long as the arena. */
#ifndef BASE_FAILPOINT_TERMS_H
#define BASE_FAILPOINT_TERMS_H

#include "base/arena.h"
#include "base/random.h"

enum failpoint_action { FAILPOINT_OFF, FAILPOINT_RETURN, FAILPOINT_SLEEP, FAILPOINT_PANIC, FAILPOINT_PRINT };

struct failpoint_term {
    struct failpoint_term *next;
    enum failpoint_action action;
    const char *value; /* without quotes; "" if there is none */
    int64_t sleep_ns;
    int64_t left;       /* remaining count; -1 = unlimited */
    double probability; /* 0 to 1 */
    bool count_first;   /* the count also goes down when the probability skips the term */
};

const char *failpoint_terms_parse(struct arena *arena, const char *text, struct failpoint_term **out);
/* The first term that its count and probability allow, or NULL. Updates the counts. */
const struct failpoint_term *failpoint_terms_choose(struct failpoint_term *terms, struct random *random);

struct failpoint_assignment {
    struct failpoint_assignment *next;
    const char *name, *terms;
};

/* Only splits the text: it checks neither the names nor the terms. */
const char *failpoint_assignments_parse(struct arena *arena, const char *text, struct failpoint_assignment **out);

#endif

/* Selects the active planted bug. Empty except in a canary build. */
#include "base/canary.h"
#include "base/rings.h"

#ifdef KEDGE_CANARIES
#include <ctype.h>
#include <stdlib.h>

enum canary canary_planted;
bool canary_trips_laws;
bool rings_are_small;

const char *canary_name(enum canary canary)
{
    static char name[64];
    static const char *const names[] = {
#define CANARY_STRING(name, text) #name,
        "NONE", CANARIES(CANARY_STRING) "NONE", SOAK_CANARIES(CANARY_STRING)
#undef CANARY_STRING
    };
    const char *from = names[canary];
    size_t i = 0;
    for (; from[i] != '\0'; i++) {
        name[i] = (char)(from[i] == '_' ? '-' : tolower((unsigned char)from[i]));
    }
    name[i] = '\0';
    return name;
}

void canary_leak(unsigned bytes)
{
    static void *volatile last; /* keeps the compiler from dropping the allocation */
    last = malloc(bytes);
    (void)last;
}
#endif

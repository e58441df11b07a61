/* Plants the bug whose name (as in base/canary.h, "read-without-quorum") is in $CANARY into a server that is built with
 * CANARIES=1; "none" plants none. $SMALL_RINGS shrinks its rings (base/rings.h). Linked only into the server that this
 * folder's script `build` makes. */
#include "base/canary.h"
#include "base/rings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

__attribute__((constructor)) static void plant(void)
{
    const char *wanted = getenv("CANARY");
    rings_are_small = getenv("SMALL_RINGS") != NULL;
    for (int i = 0; wanted != NULL && i < CANARY_END; i++) {
        if (strcmp(canary_name((enum canary)i), wanted) == 0) {
            canary_planted = (enum canary)i;
            return;
        }
    }
    fprintf(stderr, "no canary %s\n", wanted == NULL ? "named" : wanted);
    exit(2);
}

/* Recovery instructions for a member that cannot start on its data. Commands are in backticks and contain this
 * member's names and addresses. tests/e2e/advice_test.py runs them. */
#ifndef SERVER_STARTUP_ADVICE_H
#define SERVER_STARTUP_ADVICE_H

#include "server/config/config.h"

/* A path or value as a shell takes it: in quotes if it has blanks and the like. */
const char *advice_word(struct arena *arena, const char *text);

/* The others have all data: this member begins anew as one of them. id: its old one, still in the cluster; 0 = it is
 * forgotten already. Begins with a verb. */
const char *advice_rejoin(struct arena *arena, const struct config *c, uint64_t id);

/* Some of the data is lost, or does not belong to the rest. others: there are more members, and with them the likeliest
 * way. file: a store that is whole; NULL = there is none, a backup has to be found. Begins with a small letter. */
const char *advice_lost(struct arena *arena, const struct config *c, uint64_t id, bool others, const char *file);

#endif

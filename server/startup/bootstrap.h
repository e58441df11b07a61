/* The flags of a member's first start: checks them, and runs discovery (peer.md "Bootstrap with peers"). Functions
 * return NULL or the error. Everything is in the config's arena. */
#ifndef SERVER_STARTUP_BOOTSTRAP_H
#define SERVER_STARTUP_BOOTSTRAP_H

#include "server/config/config.h"

/* Validates the flags without contacting a member or a discovery service. It may query DNS. */
const char *bootstrap_check(struct config *c);

/* Like bootstrap_check, and then gets the other initial members from the discovery service, if any. Blocks. */
const char *bootstrap_prepare(struct config *c);

/* Returns the URLs as a NULL-terminated array of strings. */
const char **bootstrap_url_texts(struct arena *arena, const struct url_list *urls);

#endif

/* The flags of a member's first start: checks them, and runs discovery (peer.md "Bootstrap with peers"). Functions
 * return NULL or the error. Everything is in the config's arena. */
#ifndef SERVER_STARTUP_BOOTSTRAP_H
#define SERVER_STARTUP_BOOTSTRAP_H

#include "server/config/config.h"

/* Contacts no member and no discovery service. It may query DNS. */
const char *bootstrap_check(struct config *c);

/* The same, and then asks the discovery service, if there is one, for the other initial members. Blocks. */
const char *bootstrap_prepare(struct config *c);

/* The texts of URLs, as an array that ends with NULL. */
const char **bootstrap_url_texts(struct arena *arena, const struct url_list *urls);

#endif

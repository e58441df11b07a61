/* The members that `kedgeutl init` is given, and the rules for their names and addresses. Functions that return a
 * string return NULL, or an error in the arena. */
#ifndef CMD_KEDGEUTL_INIT_INIT_MEMBERS_H
#define CMD_KEDGEUTL_INIT_INIT_MEMBERS_H

#include "base/text/url.h"

struct init_member {
    const char *name;
    struct url_list client_urls, peer_urls; /* as advertised */
};

struct init_members {
    struct init_member *items;
    size_t count;
};

/* Checks a member or cluster name. A valid name is safe in a path, a shell command and --initial-cluster. */
const char *init_name_check(struct arena *arena, const char *name);
/* Checks that other machines can connect to this host, and that a certificate can name it. */
const char *init_host_check(struct arena *arena, const char *host);
bool init_host_is_address(const char *host);

/* Parses NAME=HOST[:CLIENT_PORT[:PEER_PORT]]. An IPv6 address needs brackets if a port follows. */
const char *init_member_parse(struct arena *arena, const char *text, struct init_member *out);
/* Appends the member, unless it conflicts with an earlier one or could not connect to it. */
const char *init_members_append(struct arena *arena, struct init_members *members, const struct init_member *member);

#endif

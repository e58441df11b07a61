/* The members that `kedgeutl init` is given, and the rules for their names and addresses. Functions that return a
 * string return NULL, or an error in the arena. */
#ifndef CMD_KEDGEUTL_INIT_INIT_MEMBERS_H
#define CMD_KEDGEUTL_INIT_INIT_MEMBERS_H

#include "base/text/url.h"
#include "cmd/kedgeutl/init/init_settings.h"

struct init_member {
    const char *name;
    struct url_list client_urls, peer_urls; /* as advertised */
    struct init_settings own;               /* its own settings in cluster.yaml */
    const char *config_dir;                 /* where its directory is on its host */
    const char *extra_cas;                  /* a file with more CAs for its ca.crt, or ""; NULL keeps those it has */
    size_t line;                            /* in cluster.yaml */

    /* Its kedge.yaml, once that has been read or generated. */
    const char *yaml;
    struct init_settings settings;
    bool uses_unit; /* the directories are those of the systemd unit */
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
/* The same for the part after the "=". Sets only the URLs. */
const char *init_member_set_address(struct arena *arena, struct init_member *member, const char *address);
/* Appends the member, unless it conflicts with an earlier one or could not connect to it. */
const char *init_members_append(struct arena *arena, struct init_members *members, const struct init_member *member);

/* These cannot fail. The address is in its shortest form, and the directory is members/NAME. */
const char *init_member_address(struct arena *arena, const struct init_member *member);
const char *init_member_directory(struct arena *arena, const char *name);
const struct init_member *init_members_find(const struct init_members *members, const char *name); /* or NULL */
bool init_members_all_have(struct arena *arena, const struct init_members *members, const struct init_setting *setting);

#endif

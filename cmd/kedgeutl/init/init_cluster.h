/* The description of a cluster, as cluster.yaml gives it. The directory of `kedgeutl init` has:
 *
 *     cluster.yaml
 *     .gitignore      see init_secrets.c
 *     steps.sh        the functions of the script that --update prints
 *     members/NAME/   kedge.yaml, kedge.env, ca.crt, member.crt, member.key; bootstrap/pending for the first members
 *     admin/          ca.crt, client.crt, client.key, env
 *     clients/NAME/   ca.crt, client.crt, client.key; prometheus.yml for the client prometheus
 *     ca/             see init_rotation.h
 *     previous/N/     what one run has replaced or removed, under the same paths
 *     .generated/     the editable files as init last generated them, which shows what an edit has changed */
#ifndef CMD_KEDGEUTL_INIT_INIT_CLUSTER_H
#define CMD_KEDGEUTL_INIT_INIT_CLUSTER_H

#include "cmd/kedgeutl/init/init_members.h"

#define INIT_CLUSTER_FILE "cluster.yaml"
#define INIT_STEPS_FILE "steps.sh"
#define INIT_ADMIN "admin"
#define INIT_PROMETHEUS "prometheus"
#define INIT_MEMBER_CN "kedge-member"
#define INIT_TOKEN "initial-cluster-token"

enum { INIT_DEFAULT_DAYS = 365, INIT_MAX_DAYS = 1825 };

struct init_client {
    const char *name;
    const char *directory; /* "admin" or "clients/NAME" */
    const char *user;      /* the common name: "root" for admin, otherwise the name */
    bool changed;          /* this run has written its certificate or ca.crt */
};

struct init_cluster {
    struct init_members members; /* in the file's order */
    struct init_client *clients;
    size_t client_count;
    struct init_settings settings;      /* of all members */
    const char *config_dir, *extra_cas; /* for the members that have none of their own */
    int cert_days;
};

/* A cluster with the defaults, and without members or clients. */
struct init_cluster init_cluster_empty(void);
const struct init_client *init_cluster_client(const struct init_cluster *cluster, const char *name); /* or NULL */
void init_cluster_add_client(struct arena *arena, struct init_cluster *cluster, const char *name);

/* Parses and validates cluster.yaml. Returns NULL, or an error in the arena that starts with "line N: ". */
const char *init_cluster_parse(struct arena *arena, struct bytes text, struct init_cluster *out);

/* --- init_cluster_text.c ------------------------------------------------------------------------------------------ */

const char *init_cluster_format(struct arena *arena, const struct init_cluster *cluster);
/* These change the text of a cluster.yaml in which each member starts a line. Parse the result to see if that held. */
const char *init_cluster_insert(struct arena *arena, const char *text, const struct init_member *after,
                                const struct init_member *member);
const char *init_cluster_comment_out(struct arena *arena, const char *text, const struct init_member *member);

#endif

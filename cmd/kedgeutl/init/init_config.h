/* The configuration files that `kedgeutl init` generates. Errors and results are in the arena. */
#ifndef CMD_KEDGEUTL_INIT_INIT_CONFIG_H
#define CMD_KEDGEUTL_INIT_INIT_CONFIG_H

#include "cmd/kedgeutl/init/init_cluster.h"
#include "cmd/site/site_source.h"

/* --bootstrap-file, in a member's directory. It has a subdirectory of its own, which the unit lets the member write to. */
#define INIT_BOOTSTRAP_FILE "bootstrap/pending"
#define INIT_CONFIG_VARIABLE "ETCD_CONFIG_FILE="

/* All settings of a member: init's defaults, then the cluster's, then its own. `state` is its initial-cluster-state,
 * and `recipient` the default of backup-encrypt. */
struct init_settings init_config_settings(struct arena *arena, const struct init_cluster *cluster,
                                          const struct init_member *member, const char *state, const char *recipient);
bool init_config_uses_unit(const struct init_member *member);

/* The first line of a generated file is "# sha256 HEX", with the checksum of the rest, its body. kedge.env has none. */
bool init_config_is_edited(struct arena *arena, const char *text);
const char *init_config_body(const char *text);

/* A member's kedge.yaml, its kedge.env, and the line of the latter that names the former. */
const char *init_config_member(struct arena *arena, const struct init_settings *settings);
const char *init_config_environment(struct arena *arena, const struct init_member *member);
const char *init_config_variable(struct arena *arena, const struct init_member *member);
const char *init_config_prometheus(struct arena *arena, const struct init_members *members);
/* A shell script that points kedgectl and etcdctl at the cluster. `directory` is the absolute path of the client's
 * certificates. */
const char *init_config_client(struct arena *arena, const struct init_members *members, const char *directory);

/* Describes a member from its kedge.yaml. Returns NULL or an error. */
const char *init_config_parse(struct arena *arena, const char *text, struct init_member *out);
/* Parses a setting with advertised URLs. Returns NULL or an error. */
const char *init_config_urls(struct arena *arena, const struct init_settings *settings, const char *key,
                             struct url_list *out);

#endif

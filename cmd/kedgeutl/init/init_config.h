/* The configuration files that `kedgeutl init` writes, and reads again to renew certificates or add a member. They are
 * its only record of the cluster. Errors and results are in the arena. */
#ifndef CMD_KEDGEUTL_INIT_INIT_CONFIG_H
#define CMD_KEDGEUTL_INIT_INIT_CONFIG_H

#include "cmd/kedgeutl/init/init_members.h"

/* The directories of deploy/systemd/kedge.service. */
#define INIT_CONFIG_DIR "/etc/kedge"
#define INIT_DATA_DIR "/var/lib/kedge"
/* --bootstrap-file, in a member's directory. It has a subdirectory of its own, which the unit lets the member write to. */
#define INIT_BOOTSTRAP_FILE "bootstrap/pending"

/* All strings are printable ASCII. */
struct init_settings {
    const char *cluster_name, *config_dir, *data_dir;
    const char *backup_dir, *backup_recipient; /* backup_dir is "" without backups */
};

/* The configuration that all members share. */
struct init_shared {
    const char *yaml;        /* the second part of kedge.yaml; NULL if the file that was read has none */
    const char *environment; /* kedge.env; NULL if it could not be read */
    bool uses_unit;          /* the directories are those of the systemd unit */
};

/* Each call generates a new cluster token. */
struct init_shared init_config_shared(struct arena *arena, const struct init_settings *settings);
/* A member's kedge.yaml. joins: the cluster already runs. */
const char *init_config_member(struct arena *arena, const struct init_members *members,
                               const struct init_member *member, bool joins, const struct init_shared *shared);
/* A shell script that points kedgectl and etcdctl at the cluster. `directory` is the absolute path of the client's
 * certificates. */
const char *init_config_client(struct arena *arena, const struct init_members *members, const char *directory);

/* Takes a member's name and URLs from its kedge.yaml. Returns NULL or an error. */
const char *init_config_parse(struct arena *arena, struct bytes text, struct init_member *out);
/* Reads all of `root`/members. *shared is that of the first member. Returns NULL or an error. */
const char *init_config_load(struct arena *arena, const char *root, struct init_members *members,
                             struct init_shared *shared);

#endif

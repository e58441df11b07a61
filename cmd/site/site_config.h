/* The settings of the member on this host, for `restore`, `recover` and kedgectl's advice. */
#ifndef CMD_SITE_SITE_CONFIG_H
#define CMD_SITE_SITE_CONFIG_H

#include "base/cli/cli.h"

/* clang-format off */
#define SITE_CONFIG_FLAGS \
    {"config-file", 0, CLI_STRING, "", NULL, false, \
     "the member's configuration file (default: $ETCD_CONFIG_FILE, or /etc/kedge/kedge.yaml)"}, \
    {"env-file", 0, CLI_STRING, "", NULL, false, \
     "the member's systemd environment file (default: /etc/kedge/kedge.env and /etc/default/kedge)"}, \
    {"manifest", 0, CLI_STRING, "", NULL, false, \
     "the member's static pod manifest (default: etcd.yaml in /etc/kubernetes or a directory in it)"}, \
    {"from-env", 0, CLI_BOOL, "false", NULL, false, "take the member's settings from ETCD_* and KEDGE_* variables"}
/* clang-format on */

struct site;

/* Fills in the site's `config` fields, and names their source on standard error. The member's variables, such as a
 * bucket's credentials, become this process's. Returns NULL, or the error in the site's arena. */
const char *site_config_read(struct site *site, const struct cli_call *call);
/* The member's --wal-dir if `source` is its data directory or was set aside in it; otherwise "". */
const char *site_config_wal_dir_of(const struct site *site, const char *source);

/* How a client reaches the member on this host, with the member's own certificate. */
struct site_access {
    const char *url;                            /* NULL if the settings are missing, ambiguous or unusable */
    const char *ca_file, *cert_file, *key_file; /* "" = not needed */
    const char *unreadable;                     /* the file with the settings, if this user may not read it */
};
/* The result is in the arena. The member's variables become this process's. */
struct site_access site_config_access(struct arena *arena);

#endif

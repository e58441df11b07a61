/* The settings of the member on this host, for `restore` and `recover`. */
#ifndef CMD_KEDGEUTL_CLUSTER_SITE_CONFIG_H
#define CMD_KEDGEUTL_CLUSTER_SITE_CONFIG_H

#include "base/cli/cli.h"

#define SITE_CONFIG_FLAGS                                                                                              \
    {                                                                                                                  \
        "config-file", 0, CLI_STRING, "", NULL, false,                                                                 \
            "the member's configuration file (default: $ETCD_CONFIG_FILE, or /etc/kedge/kedge.yaml)"                   \
    }

struct site;

/* Fills in the site's `config` fields. Returns NULL, or the error in the site's arena. */
const char *site_config_read(struct site *site, const struct cli_call *call);

/* Calls `set` for each variable in a systemd environment file that configures kedge or its access to a bucket. Other
 * lines are skipped. */
void site_take_variables(struct bytes text, void (*set)(const char *name, const char *value));

#endif

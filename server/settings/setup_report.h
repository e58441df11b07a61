/* What a member reports about its configuration files, for `kedgeutl init --update`. */
#ifndef SERVER_SETTINGS_SETUP_REPORT_H
#define SERVER_SETTINGS_SETUP_REPORT_H

#include "grpc/service/services.h"
#include "server/config/config.h"

/* Records what the member has started with. The result is in the arena. */
const struct services_setup *setup_report_new(struct arena *arena, const struct config *config);

#endif

/* kedgectl, and the functions that implement its commands. commands.c maps command names to them. */
#ifndef CMD_KEDGECTL_VERBS_H
#define CMD_KEDGECTL_VERBS_H

#include "cmd/kedgectl/check/verbs.h"
#include "cmd/kedgectl/commands/verbs.h"
#include "cmd/kedgectl/console/verbs.h"
#include "cmd/kedgectl/migrate/verbs.h"
#include "cmd/kedgectl/mirror/verbs.h"
#include "cmd/kedgectl/snapshot/verbs.h"
#include "cmd/kedgectl/status/verbs.h"

extern const struct cli_program kedgectl;

#endif

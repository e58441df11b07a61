/* The make-mirror command. */
#ifndef CMD_KEDGECTL_MIRROR_VERBS_H
#define CMD_KEDGECTL_MIRROR_VERBS_H

#include "base/cli/cli.h"

cli_run verb_make_mirror;

#endif

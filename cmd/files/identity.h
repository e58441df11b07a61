/* The --identity flag: the private keys that decrypt an encrypted backup. */
#ifndef CMD_FILES_IDENTITY_H
#define CMD_FILES_IDENTITY_H

#include "base/cli/cli.h"
#include "snapshot/stream/age.h"

#define IDENTITY_FLAG                                                                                                  \
    {                                                                                                                  \
        "identity", 0, CLI_STRING, "", NULL, false,                                                                    \
            "age identity file (from age-keygen) for decrypting a backup; - = standard input"                          \
    }

/* Reads the keys into the call's arena; *out is NULL without the flag. Returns CLI_OK or an exit status. */
int identity_find(struct cli_call *call, const struct age_keys **out);

#endif

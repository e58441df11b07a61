/* The --identity flag: the private keys that decrypt an encrypted backup. */
#ifndef CMD_KEDGEUTL_IDENTITY_H
#define CMD_KEDGEUTL_IDENTITY_H

#include "base/cli/cli.h"
#include "snapshot/stream/age.h"

#define IDENTITY_FLAG                                                                                                  \
    {                                                                                                                  \
        "identity", 0, CLI_STRING, "", NULL, false,                                                                    \
            "age identity file (from age-keygen) for decrypting an encrypted backup"                                   \
    }

/* *out: in the call's arena; NULL = the flag was not given. CLI_OK, or the exit status after a message. */
int identity_find(struct cli_call *call, const struct age_keys **out);

#endif

/* The commands and flags of kedgeutl: those of etcdutl 3.7.1 (listed in etcdutl.tsv), plus kedge's own. */
#ifndef CMD_KEDGEUTL_COMMANDS_H
#define CMD_KEDGEUTL_COMMANDS_H

#include "base/cli/cli.h"

extern const struct cli_program kedgeutl;

/* check DATA-DIR: verifies the database's pages. Exit status 0 = intact; 1 = corrupt, or not a database; 2 = in use. */
int commands_check(struct cli_call *call);
/* open FILE: serves a backup on loopback until it is interrupted. */
int commands_open(struct cli_call *call);
extern const struct cli_flag commands_open_flags[];
extern const char commands_open_about[];
/* init DIR NAME=ADDRESS...: writes the certificates and configuration files of a cluster. */
int commands_init(struct cli_call *call);
/* hashkv FILE: prints the hash of the file's key-value history. */
int commands_hashkv(struct cli_call *call);
extern const struct cli_flag commands_hashkv_flags[];
/* defrag --data-dir=DIR: returns the database's free pages to the file system. */
int commands_defrag(struct cli_call *call);
extern const struct cli_flag commands_defrag_flags[];
/* migrate --data-dir=DIR --target-version=X.Y: changes the storage version recorded in the database. */
int commands_migrate(struct cli_call *call);
extern const struct cli_flag commands_migrate_flags[];

#endif

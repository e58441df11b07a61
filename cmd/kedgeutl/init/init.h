/* One run of `kedgeutl init`. Its steps read the directory and collect the new files in `tree`. A step that fails records
 * its error there, and then nothing is written. */
#ifndef CMD_KEDGEUTL_INIT_INIT_H
#define CMD_KEDGEUTL_INIT_INIT_H

#include "base/cli/cli.h"
#include "cmd/kedgeutl/init/init_config.h"
#include "cmd/kedgeutl/init/init_rotation.h"

#define INIT_BACKUP_KEY "backup-key.txt"

struct init {
    struct arena *arena;
    const char *root;     /* the directory, without a trailing slash */
    const char *absolute; /* the same, as an absolute path */
    const char *text;     /* cluster.yaml as it was found; NULL if there was none */
    struct init_cluster cluster;
    struct init_rotation rotation; /* owns the CAs */
    struct init_tree tree;
    const char *notes; /* lines to print once the files are written */

    bool dry_run, renews;
    bool in_git;                 /* git tracks files of the directory */
    const char *missing_secrets; /* a line for each secret that this run needs and this copy lacks */
    bool lacks_ca_key;           /* a dry run has left out a certificate for that reason */
};

#define init_fail(init, ...) init_tree_fail(&(init)->tree, arena_printf((init)->arena, __VA_ARGS__))
#define init_note(init, format, ...)                                                                                   \
    ((init)->notes = arena_printf((init)->arena, "%s" format "\n", (init)->notes, __VA_ARGS__))

/* --- init_arguments.c: each returns NULL or an error -------------------------------------------------------------- */

extern const struct cli_flag commands_init_flags[];
extern const char commands_init_about[];
const char *init_arguments_check(struct cli_call *call);
const char *init_arguments_root(struct init *init, const struct cli_call *call);
/* Describes a new cluster. */
const char *init_arguments_cluster(struct init *init, const struct cli_call *call);

/* --- init_directory.c --------------------------------------------------------------------------------------------- */

/* Reads cluster.yaml. Without one, the cluster has only the clients that have directories. */
void init_directory_describe(struct init *init);
/* Reads a member's kedge.yaml. Returns false if it is missing, or after an error. */
bool init_directory_member(struct init *init, const char *name, struct init_member *out);
/* Reads all of members/, in alphabetical order. */
struct init_members init_directory_members(struct init *init);
/* What someone has changed in a member's kedge.yaml. Without a record of the original, that is how the file differs
 * from `presumed`. */
struct init_settings init_directory_edits(struct init *init, const struct init_member *found,
                                          const struct init_settings *presumed);

/* --- init_adopt.c and init_add.c ---------------------------------------------------------------------------------- */

/* Describes the cluster from members/. Returns the text for cluster.yaml, or NULL after an error. */
const char *init_adopt(struct init *init);
/* --add NAME=ADDRESS. Afterward the cluster has the members of members/, and then the new one. */
void init_add(struct init *init, const char *argument);

/* --- init_secrets.c ----------------------------------------------------------------------------------------------- */

/* Adds the lines that .gitignore lacks. Call it before any secret is added to the tree. */
void init_secrets_ignore(struct init *init);
/* Sets init->in_git. */
void init_secrets_ask_git(struct init *init);
/* Whether a missing secret is probably in another copy of the directory: in git, or in a dry run without the CA's
 * key. */
bool init_secrets_come_separately(const struct init *init);
void init_secrets_note_missing(struct init *init, const char *directory, const char *name);
/* Makes the secrets private, unless this is a dry run. Warns of those that git tracks. */
void init_secrets_protect(struct init *init);

/* --- init_backup_key.c -------------------------------------------------------------------------------------------- */

/* The public key for a member whose settings have none. Creates the key pair if the cluster has none. */
const char *init_backup_key_recipient(struct init *init);
/* Warns if the key that decrypts the present backups would not decrypt the member's next ones. `found` is the member
 * as it was, or NULL. */
void init_backup_key_check(struct init *init, const struct init_member *found, const struct init_member *member);

/* --- init_generate.c ---------------------------------------------------------------------------------------------- */

/* A member's kedge.yaml, and its kedge.env if that is missing. `edits` are settings that cluster.yaml lacks. */
void init_generate_member(struct init *init, struct init_member *member, const struct init_settings *edits);
/* Every file but cluster.yaml and the certificates. Sets aside the members and clients that are gone. */
void init_generate_configuration(struct init *init);
/* The text of admin/env. */
const char *init_generate_admin_env(struct init *init);

/* --- init_certificates.c ------------------------------------------------------------------------------------------ */

enum init_issue {
    INIT_ISSUE_NEEDED, /* those that are missing, no longer fit or expire soon */
    INIT_ISSUE_OWN,    /* all but those from another CA */
    INIT_ISSUE_ALL,
    INIT_ISSUE_UNFIT, /* only those that are missing or no longer fit */
};

/* Each also brings ca.crt up to date. */
void init_certificates_member(struct init *init, const struct init_member *member, enum init_issue issue);
void init_certificates_all(struct init *init, enum init_issue members, enum init_issue clients);
/* Copies the certificates to the subdirectory `name`. */
void init_certificates_copy(struct init *init, const char *name);
/* Earlier releases wrote a renewal only to renewal-N. Makes such certificates the current ones. */
void init_certificates_take_renewals(struct init *init);
/* Whether clients/NAME has a certificate with that name. Other directories there are the operator's. */
bool init_certificates_is_client(struct init *init, const char *name);
/* For how many days the admin's certificate was issued. */
int init_certificates_days(struct init *init);

/* --- init_trust.c ------------------------------------------------------------------------------------------------- */

/* Whether a present or former CA of the cluster has signed the certificate. */
bool init_trust_is_own(struct init *init, X509 *certificate);
/* The other CAs in `directory`/ca.crt, as PEM. */
const char *init_trust_extras(struct init *init, const char *directory);
/* The subjects of those of all members, each between two newlines. */
const char *init_trust_extra_subjects(struct init *init);
/* Generates `directory`/ca.crt. extra_cas: the file with the other CAs, "" for none, or NULL to keep what is there. */
void init_trust_generate(struct init *init, const struct init_ca *ca, const char *directory, const char *extra_cas);

/* --- init_print.c ------------------------------------------------------------------------------------------------- */

void init_print_created(const struct init *init);
void init_print_updated(const struct init *init);
void init_print_added(const struct init *init);
void init_print_renewed(const struct init *init, const char *name);
void init_print_renewed_in_rotation(const struct init *init);
void init_print_stage(const struct init *init, enum init_stage stage);
void init_print_certificate_copies(const struct init *init);

#endif

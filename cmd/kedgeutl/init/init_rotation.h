/* The rotation of the CA of a cluster that `kedgeutl init` has set up.
 *
 *     stage     ca.crt      clients' issuer  members' issuer
 *     trust     old, new    old              old
 *     clients   old, new    new              old
 *     members   old, new    new              new
 *     drop      new         new              new
 *
 * Clients go first, because a member sees which certificate a client presents, but not which CAs it trusts. A client
 * that has reconnected with the new certificate has normally read the new ca.crt too.
 *
 * During a rotation the new CA is in DIRECTORY/new-ca-STAGE, so one rename records a stage. Each stage replaces the
 * certificates in place, so a copy from the directory is right for any host, whichever stages it has missed.
 *
 * Functions that return a string return NULL, or an error in the arena. */
#ifndef CMD_KEDGEUTL_INIT_INIT_ROTATION_H
#define CMD_KEDGEUTL_INIT_INIT_ROTATION_H

#include "cmd/kedgeutl/init/init_ca.h"

#define INIT_NEW_CA "new-ca-"
#define INIT_RENEWAL "renewal-"
#define INIT_RETIRED "retired-"

enum init_stage { INIT_STAGE_NONE, INIT_STAGE_TRUST, INIT_STAGE_CLIENTS, INIT_STAGE_MEMBERS, INIT_STAGE_DROP };

struct init_rotation {
    struct arena *arena; /* the caller sets these four */
    const char *root;
    const struct init_members *members;
    const char *extra_subjects; /* to confirm the last stage: the other CAs, each between two newlines */

    enum init_stage stage;    /* the last one that was started; INIT_STAGE_DROP only if it was interrupted */
    struct init_ca old, next; /* without a rotation, `old` is the cluster's CA */
};

const char *init_stage_name(enum init_stage stage);
enum init_stage init_stage_parse(const char *name); /* INIT_STAGE_NONE if there is no such stage */

/* Finds the stage and reads the CAs. Call init_rotation_free also after an error. */
const char *init_rotation_load(struct init_rotation *rotation);
/* Whether this new-ca-STAGE has only a key that is also beside its certificate. git moves the certificate, but no
 * key. */
bool init_rotation_is_leftover(const struct init_rotation *rotation, const char *name);
void init_rotation_free(struct init_rotation *rotation);
/* See init_ca_set_days. */
void init_rotation_set_days(struct init_rotation *rotation, int days);
/* The CAs that issue certificates now. */
const struct init_ca *init_rotation_client_ca(const struct init_rotation *rotation);
const struct init_ca *init_rotation_member_ca(const struct init_rotation *rotation);

/* Records the next stage, or keeps the current one. Unless `force` is set, the running cluster must be ready for it. */
const char *init_rotation_enter(struct init_rotation *rotation, enum init_stage stage, bool force);
/* Call it once the certificates of the last stage are written. The new CA then takes the place of the old one. */
const char *init_rotation_finish(struct init_rotation *rotation);

/* Whether a rotation has passed its last stage, and no other has started. */
bool init_rotation_is_over(const struct init_rotation *rotation);

/* --- init_rotation_check.c ---------------------------------------------------------------------------------------- */

/* Asks every member whether the stage before `stage` is complete; with INIT_STAGE_NONE, whether the last one is.
 * Returns NULL, or one line for each obstacle. */
const char *init_rotation_obstacles(const struct init_rotation *rotation, enum init_stage stage);

#endif

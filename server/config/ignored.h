/* Settings that have no effect: unknown or misplaced keys, unknown variables, and etcd's flags and variables next to a
 * configuration file. etcd ignores them all. kedge refuses to start if one asks for protection that the member would
 * not have. */
#ifndef SERVER_CONFIG_IGNORED_H
#define SERVER_CONFIG_IGNORED_H

#include "server/config/flags.h"

/* Whether ignoring this flag would weaken security. */
bool ignored_protects(const struct flag_info *flag);
/* Returns the flag that a misspelled or misplaced name was probably meant to be, or NULL. `above` is the path of the
 * map that contains the name, or "". */
const struct flag_info *ignored_guess(const char *above, const char *name);
/* Is the name a TLS section's, or a misspelling of one? */
bool ignored_is_tls_section(const char *name);

/* Records that a value for the flag has no effect. flag may be NULL. `what` names the setting in the error. */
void ignored_note(struct config *c, struct flags_given *given, const struct flag_info *flag, const char *value,
                  const char *what);
/* The same for a key that has no effect in the map at the path `above`. */
void ignored_note_key(struct config *c, struct flags_given *given, const char *above, const char *name,
                      const char *value, const char *what);
/* The same for an unused environment variable whose name starts with ETCD_ or KEDGE_. */
void ignored_note_variable(struct config *c, struct flags_given *given, const char *variable, const char *value);
/* Call this when the configuration is complete. Returns NULL or the error. */
const char *ignored_check(struct config *c, const struct flags_given *given);

#endif

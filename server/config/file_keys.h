/* The keys of a configuration file, and the flags that they stand for. A path joins keys with dots, and is compared
 * without regard to case. */
#ifndef SERVER_CONFIG_FILE_KEYS_H
#define SERVER_CONFIG_FILE_KEYS_H

#include "server/config/flags.h"

/* The only key that has no flag: client-transport-security.allowed-cn. */
extern const struct flag_info file_keys_client_allowed_cn;

/* If the path is a section, returns the name of etcd's struct for it, as etcd's errors print it. Otherwise NULL. */
const char *file_keys_section(const char *path);
/* Returns NULL for an unknown key. */
const struct flag_info *file_keys_flag(const char *path);
const char *file_keys_path(const struct flag_info *flag);
bool file_keys_takes_list(const struct flag_info *flag);

/* Names the flag's key for a user who wrote `name` in the map at the path `above`. If that leaves open whether the
 * setting is for clients or for peers, it names both keys. Returns NULL if the flag has no key. */
const char *file_keys_meant(struct arena *arena, const struct flag_info *flag, const char *above, const char *name);
/* Returns the path of the section, or of the key in a section, whose name is closest to a misspelled one, or NULL. With
 * `anywhere` false, only those directly in the map at the path `above` count. */
const char *file_keys_nearest(const char *above, const char *name, bool anywhere);

#endif

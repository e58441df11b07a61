/* Sizes and durations with a unit, such as 8GiB and 30s, for the settings that hold a number. */
#ifndef SERVER_CONFIG_UNITS_H
#define SERVER_CONFIG_UNITS_H

#include "server/config/flags.h"

/* Describes the values that the flag accepts, for an error message. NULL if the flag takes no unit. */
const char *units_expected(const struct flag_info *flag);
/* Returns the value in the flag's own syntax. Returns NULL if the flag takes no unit, if the text has none, or if the
 * flag cannot hold the value exactly. */
const char *units_convert(struct arena *arena, const struct flag_info *flag, const char *text);

#endif

/* Byte sizes with an optional unit, as users write them. */
#ifndef BASE_TEXT_SIZE_H
#define BASE_TEXT_SIZE_H

#include <stdbool.h>
#include <stdint.h>

/* Parses sizes such as "200000", "1GiB", "1.5 MiB" and "500MB", rounded down to whole bytes. Returns false for invalid
 * input. */
bool size_parse(const char *text, uint64_t *out);

#endif

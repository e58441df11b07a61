/* Byte sizes with an optional unit, as users write them. */
#ifndef BASE_TEXT_SIZE_H
#define BASE_TEXT_SIZE_H

#include <stdbool.h>
#include <stdint.h>

/* "200000", "1GiB", "500MB": false = it is none of these. */
bool size_parse(const char *text, uint64_t *out);

#endif

/* RFC 3339 timestamps, such as "2026-11-23T03:14:05Z" or "2026-11-23T04:14:05.123456789+01:00". */
#ifndef BASE_TEXT_RFC3339_H
#define BASE_TEXT_RFC3339_H

#include <stdbool.h>
#include <stdint.h>

/* Parses the timestamp at the start of the text. Returns a pointer to the rest, or NULL if there is no valid
 * timestamp with a zone. Also accepts the forms of the server log (+0100), of file names (20261123T031405Z), and of the
 * console and date(1): a space for the T or before the zone, a decimal comma, and the zones +01 and UTC. */
const char *rfc3339_parse(const char *text, int64_t *seconds, int64_t *nanoseconds);
/* Whether the whole text is a timestamp after the start of 1970. Fractions of a second are cut off. */
bool rfc3339_parse_seconds(const char *text, int64_t *seconds);

#endif

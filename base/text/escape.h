/* Escapes text that a caller chose (keys, user names, user agents) for each kind of output, with a bound on its length.
 *
 * Each function appends at most `limit` bytes, not counting the quotes that it adds. Longer text is cut between two
 * characters and ends with "...", so `limit` must be at least ESCAPE_MIN. The time taken depends on `limit`, not on the
 * length of the text, except for a label's checksum.
 *
 * Output that must equal etcd's byte for byte uses gotext_quote and gojson_string instead. */
#ifndef BASE_TEXT_ESCAPE_H
#define BASE_TEXT_ESCAPE_H

#include "base/bytes.h"

#define ESCAPE_MIN 16
#define ESCAPE_NAME 256 /* the usual limit for a key, a prefix or a client's name */

/* For a terminal or a plain sentence. Control characters, bidirectional overrides, anything else that is not printable
 * and bytes that are not UTF-8 become \n, \x1b or \u202e. Printable text, backslashes included, is unchanged, so
 * escaping twice does no harm. */
void escape_text(struct buffer *out, struct bytes text, size_t limit);
/* Like escape_text, but writes a NUL-terminated string into `size` bytes. Returns `out`. */
const char *escape_text_into(char *out, size_t size, struct bytes text);
/* Like escape_text, but in double quotes, with quotes and backslashes escaped: Go's %q. */
void escape_quoted(struct buffer *out, struct bytes text, size_t limit);

/* A JSON string with its quotes. Unprintable characters are escaped, and each byte that is not UTF-8 becomes U+FFFD. */
void escape_json(struct buffer *out, struct bytes text, size_t limit);

/* For the content of an HTML element or a quoted attribute. The browser shows what escape_text would print. */
void escape_html(struct buffer *out, struct bytes text, size_t limit);

/* The value of a Prometheus label, without its quotes. The result is ASCII: other bytes are shown as \xNN. A value that
 * is cut ends with "..." and a checksum of the whole text, because /metrics must not have the same series twice. */
void escape_label(struct buffer *out, struct bytes text, size_t limit);

#endif

/* Parses and formats values as Go's standard library does, which defines what etcd's flags and tools accept and
 * print.
 *
 * The parsers return NULL on success, or Go's error text, which stays valid as long as the arena. */
#ifndef BASE_TEXT_GOTEXT_H
#define BASE_TEXT_GOTEXT_H

#include "base/arena.h"
#include "base/bytes.h"

/* strconv.ParseInt and ParseUint. base 0 takes the prefixes 0x, 0o, 0b and 0; bits is 32 or 64. */
const char *gotext_int(struct arena *arena, const char *text, int base, int bits, int64_t *out);
const char *gotext_uint(struct arena *arena, const char *text, int base, int bits, uint64_t *out);
/* strconv.ParseBool: 1 t T true TRUE True 0 f F false FALSE False. */
const char *gotext_bool(struct arena *arena, const char *text, bool *out);
/* time.ParseDuration: "1h2m3.5s", "-10ms", "0". Nanoseconds. */
const char *gotext_duration(struct arena *arena, const char *text, int64_t *out_ns);

/* Returns true for a "value out of range" error, which Go's flag package words differently from other errors. */
bool gotext_is_range_error(const char *error);

/* strconv.Quote, which is also %q: "a\x01\"b\"". Bytes that are not UTF-8 become \x escapes. */
void gotext_quote(struct buffer *out, struct bytes text);
const char *gotext_quoted_bytes(struct arena *arena, struct bytes text);
const char *gotext_quoted(struct arena *arena, const char *text);
/* Go's %q of a list of strings: ["a" "b"]. */
const char *gotext_quoted_list(struct arena *arena, const char *const *texts, size_t count);
/* time.Duration.String: "1m0s", "1.5ms", "0s". */
void gotext_print_duration(struct buffer *out, int64_t ns);
const char *gotext_duration_text(struct arena *arena, int64_t ns);

/* unicode.IsPrint, roughly that of strconv.Quote: letters, marks, numbers, punctuation, symbols and the ASCII space. */
bool gotext_is_print(uint32_t rune);
/* Appends the rune's backslash escape, or returns false. `named` lists pairs of a character and its escape letter. */
bool gotext_escape_named(struct buffer *out, uint32_t rune, const char *named);
/* Decodes the first code point. Returns its length in bytes, or 0 if the text starts with invalid UTF-8. */
size_t gotext_decode_rune(struct bytes text, uint32_t *rune);
void gotext_append_rune(struct buffer *out, uint32_t rune);

#endif

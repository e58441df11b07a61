/* One loop bounds and cuts the text; each kind of output supplies the function that writes one character. */
#include "base/text/escape.h"
#include "base/crc32c.h"
#include "base/text/gotext.h"

#include <stdio.h>

#define CUT_MARK "..."

/* A code point, or one byte that is not UTF-8. */
struct character {
    struct bytes raw;
    struct bytes rest; /* the text after it */
    uint32_t rune;
    bool valid;
};

typedef void write_character_fn(struct buffer *out, const struct character *c);

static struct character first_character(struct bytes text)
{
    uint32_t rune = 0;
    size_t len = gotext_decode_rune(text, &rune);
    bool valid = len > 0;
    len = valid ? len : 1;
    return (struct character){bytes_of(text.data, len), bytes_skip(text, len), valid ? rune : text.data[0], valid};
}

/* The length of the leading run, up to `most` bytes, that no kind of output changes. Most keys are one such run. */
static size_t plain_length(struct bytes text, size_t most)
{
    size_t n = 0;
    for (; n < text.len && n < most; n++) {
        uint8_t c = text.data[n];
        if (c < 0x20 || c >= 0x7f || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' || c == '\'') {
            break;
        }
    }
    return n;
}

/* Returns false if the text was cut. In that case `mark_len` bytes of the limit are left for the caller's mark. */
static bool append_bounded(struct buffer *out, struct bytes text, size_t limit, size_t mark_len,
                           write_character_fn *write_character)
{
    size_t start = out->len, before_mark = limit > mark_len ? limit - mark_len : 0;
    size_t cut = plain_length(text, before_mark);
    buffer_append(out, text.data, cut);
    for (text = bytes_skip(text, cut); text.len > 0;) {
        struct character c = first_character(text);
        write_character(out, &c);
        size_t written = out->len - start;
        if (written > limit) {
            out->len = start + cut;
            return false;
        }
        cut = written <= before_mark ? written : cut;
        text = c.rest;
    }
    return true;
}

static void append_marked(struct buffer *out, struct bytes text, size_t limit, write_character_fn *write_character)
{
    if (!append_bounded(out, text, limit, strlen(CUT_MARK), write_character)) {
        buffer_append(out, CUT_MARK, strlen(CUT_MARK));
    }
}

static void write_text(struct buffer *out, const struct character *c)
{
    if (c->valid && gotext_is_print(c->rune)) {
        buffer_append(out, c->raw.data, c->raw.len);
    } else if (!gotext_escape_named(out, c->rune, "\aa\bb\ff\nn\rr\tt\vv")) {
        buffer_printf(out, c->raw.len == 1 ? "\\x%02x" : c->rune < 0x10000 ? "\\u%04x" : "\\U%08x", c->rune);
    }
}

void escape_text(struct buffer *out, struct bytes text, size_t limit)
{
    append_marked(out, text, limit, write_text);
}

const char *escape_text_into(char *out, size_t size, struct bytes text)
{
    struct buffer escaped = {0};
    escape_text(&escaped, text, size - 1);
    buffer_append(&escaped, "", 1);
    snprintf(out, size, "%s", (const char *)escaped.data);
    buffer_free(&escaped);
    return out;
}

static void write_quoted(struct buffer *out, const struct character *c)
{
    if (!gotext_escape_named(out, c->rune, "\"\"\\\\")) {
        write_text(out, c);
    }
}

void escape_quoted(struct buffer *out, struct bytes text, size_t limit)
{
    buffer_append(out, "\"", 1);
    append_marked(out, text, limit, write_quoted);
    buffer_append(out, "\"", 1);
}

static void write_json(struct buffer *out, const struct character *c)
{
    if (gotext_escape_named(out, c->rune, "\"\"\\\\\nn\rr\tt")) {
        return;
    }
    if (!c->valid) {
        buffer_printf(out, "\\ufffd");
    } else if (gotext_is_print(c->rune)) {
        buffer_append(out, c->raw.data, c->raw.len);
    } else if (c->rune < 0x10000) {
        buffer_printf(out, "\\u%04x", c->rune);
    } else {
        buffer_printf(out, "\\u%04x\\u%04x", 0xd800 + ((c->rune - 0x10000) >> 10), 0xdc00 + (c->rune & 0x3ff));
    }
}

void escape_json(struct buffer *out, struct bytes text, size_t limit)
{
    buffer_append(out, "\"", 1);
    append_marked(out, text, limit, write_json);
    buffer_append(out, "\"", 1);
}

static void write_html(struct buffer *out, const struct character *c)
{
    const char *entity = c->rune == '<'    ? "&lt;"
                         : c->rune == '>'  ? "&gt;"
                         : c->rune == '&'  ? "&amp;"
                         : c->rune == '"'  ? "&quot;"
                         : c->rune == '\'' ? "&#39;"
                                           : NULL;
    if (entity != NULL) {
        buffer_append(out, entity, strlen(entity));
    } else {
        write_text(out, c);
    }
}

void escape_html(struct buffer *out, struct bytes text, size_t limit)
{
    append_marked(out, text, limit, write_html);
}

static void write_label(struct buffer *out, const struct character *c)
{
    /* Otherwise the four characters \xff and the byte 0xff would be the same series. */
    bool looks_escaped = c->rune == '\\' && bytes_has_prefix(c->rest, bytes_str("x"));
    if (!looks_escaped && gotext_escape_named(out, c->rune, "\"\"\\\\\nn")) {
        return;
    }
    if (!looks_escaped && c->rune >= 0x20 && c->rune < 0x7f) {
        buffer_append(out, c->raw.data, 1);
        return;
    }
    for (size_t i = 0; i < c->raw.len; i++) {
        buffer_printf(out, "\\\\x%02x", c->raw.data[i]);
    }
}

void escape_label(struct buffer *out, struct bytes text, size_t limit)
{
    if (!append_bounded(out, text, limit, strlen(CUT_MARK "01234567"), write_label)) {
        buffer_printf(out, CUT_MARK "%08x", crc32c(0, text.data, text.len));
    }
}

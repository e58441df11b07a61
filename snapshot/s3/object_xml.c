/* A minimal XML scanner for S3 responses. */
#include "snapshot/s3/object_xml.h"

#include <stdlib.h>

/* The offset of `text` in `in`, or in.len if it is absent. */
static size_t find(struct bytes in, const char *text, size_t len)
{
    const uint8_t *at = in.len == 0 ? NULL : memmem(in.data, in.len, text, len);
    return at == NULL ? in.len : (size_t)(at - in.data);
}

/* True if `in` starts with exactly this tag name, not with a longer one. */
static bool is_tag(struct bytes in, const char *name, size_t len)
{
    return in.len > len && memcmp(in.data, name, len) == 0 && memchr("> \t\r\n/", in.data[len], 6) != NULL;
}

/* Advances past the next opening tag with this name. *empty is set if it is self-closing. */
static bool skip_to(struct bytes *rest, const char *name, size_t len, bool *empty)
{
    for (;;) {
        size_t at = find(*rest, "<", 1);
        if (at == rest->len) {
            return false;
        }
        *rest = bytes_skip(*rest, at + 1);
        if (is_tag(*rest, name, len)) {
            size_t end = find(*rest, ">", 1);
            if (end == rest->len) {
                return false;
            }
            *empty = rest->data[end - 1] == '/';
            *rest = bytes_skip(*rest, end + 1);
            return true;
        }
    }
}

bool object_xml_next(struct bytes *rest, const char *name, struct bytes *inner)
{
    size_t len = strlen(name);
    bool empty;
    if (!skip_to(rest, name, len, &empty)) {
        return false;
    }
    *inner = bytes_of(rest->data, 0);
    if (empty) {
        return true;
    }
    for (struct bytes left = *rest;;) {
        size_t at = find(left, "</", 2);
        if (at == left.len) {
            *rest = bytes_of(left.data + left.len, 0);
            return false;
        }
        left = bytes_skip(left, at + 2);
        if (is_tag(left, name, len)) {
            inner->len = (size_t)(left.data - 2 - rest->data);
            *rest = left;
            return true;
        }
    }
}

/* "&#61;" or "&#x3D;" of an ASCII character. Returns 0 if the text starts with neither. */
static char numeric_entity(struct bytes in, size_t *len)
{
    char text[12] = "", *end;
    memcpy(text, in.data, in.len < sizeof text - 1 ? in.len : sizeof text - 1);
    bool hex = text[2] == 'x';
    long code = strtol(text + 2 + hex, &end, hex ? 16 : 10);
    *len = (size_t)(end + 1 - text);
    return *end == ';' && code > 0 && code < 0x80 ? (char)code : '\0';
}

/* Decodes one character or entity, and sets *len to the bytes consumed. An unknown entity is left as it is. */
static char take(struct bytes in, size_t *len)
{
    static const struct {
        const char *text;
        char is;
    } entities[] = {{"&amp;", '&'}, {"&lt;", '<'}, {"&gt;", '>'}, {"&quot;", '"'}, {"&apos;", '\''}};
    char numeric = bytes_has_prefix(in, bytes_of("&#", 2)) ? numeric_entity(in, len) : '\0';
    if (numeric != '\0') {
        return numeric;
    }
    for (size_t i = 0; in.data[0] == '&' && i < sizeof entities / sizeof entities[0]; i++) {
        *len = strlen(entities[i].text);
        if (bytes_has_prefix(in, bytes_of(entities[i].text, *len))) {
            return entities[i].is;
        }
    }
    *len = 1;
    return (char)in.data[0];
}

bool object_xml_text(struct bytes xml, const char *name, char *out, size_t size)
{
    struct bytes inner = {0};
    size_t used = 0, len;
    bool found = object_xml_next(&xml, name, &inner);
    while (inner.len > 0 && used + 1 < size) {
        out[used++] = take(inner, &len);
        inner = bytes_skip(inner, len);
    }
    out[used] = '\0';
    return found && inner.len == 0;
}

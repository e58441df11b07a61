/* Splits text into PEM blocks and decodes them. */
#include "base/text/pem.h"
#include "base/text/base64.h"

#define BEGIN "-----BEGIN "
#define END "-----END "
#define DASHES "-----"

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t';
}

/* Returns the next line without its line ending and trailing spaces or tabs. */
static struct bytes take_line(struct pem_reader *reader)
{
    const uint8_t *newline = memchr(reader->data, '\n', reader->len);
    struct bytes line = bytes_of(reader->data, newline == NULL ? reader->len : (size_t)(newline - reader->data));
    reader->data += line.len + (newline != NULL);
    reader->len -= line.len + (newline != NULL);
    line.len -= newline != NULL && line.len > 0 && line.data[line.len - 1] == '\r';
    while (line.len > 0 && is_blank(line.data[line.len - 1])) {
        line.len--;
    }
    return line;
}

/* Both labels still have their closing dashes. */
static bool decode(struct bytes label, struct bytes end_label, uint8_t *body, size_t len, struct pem_block *out)
{
    const size_t dashes = strlen(DASHES);
    size_t kept = 0;
    if (!bytes_equal(label, end_label) || label.len < dashes ||
        !bytes_equal(bytes_skip(label, label.len - dashes), bytes_str(DASHES))) {
        return false;
    }
    for (size_t i = 0; i < len; i++) {
        if (!is_blank(body[i])) {
            body[kept++] = body[i];
        }
    }
    bool valid = base64_decode(body, &kept, BASE64_STANDARD, true);
    *out = (struct pem_block){.label = bytes_of(label.data, label.len - dashes), .content = bytes_of(body, kept)};
    return valid;
}

bool pem_next(struct pem_reader *reader, struct pem_block *out)
{
    struct bytes label = {0};
    uint8_t *body = NULL; /* NULL outside a block */
    while (reader->len > 0) {
        uint8_t *start = reader->data;
        struct bytes line = take_line(reader);
        if (bytes_has_prefix(line, bytes_str(BEGIN))) {
            reader->damaged += body != NULL;
            label = bytes_skip(line, strlen(BEGIN));
            body = reader->data;
        } else if (bytes_has_prefix(line, bytes_str(END))) {
            if (body != NULL && decode(label, bytes_skip(line, strlen(END)), body, (size_t)(start - body), out)) {
                return true;
            }
            reader->damaged++;
            body = NULL;
        } else if (body == start && memchr(line.data, ':', line.len) != NULL) {
            body = reader->data; /* the line is a header */
        }
    }
    reader->damaged += body != NULL;
    return false;
}

/* Parses S3 ListObjects responses. */
#include "snapshot/s3/object_list.h"

#include "snapshot/s3/object_xml.h"
#include <stdlib.h>

static bool read_size(struct bytes item, uint64_t *size)
{
    char text[20], *end;
    bool found = object_xml_text(item, "Size", text, sizeof text);
    *size = strtoull(text, &end, 10);
    return found && text[0] >= '0' && text[0] <= '9' && *end == '\0';
}

static const char *advance(struct bytes xml, const char *last_key, struct object_cursor *cursor)
{
    char truncated[8], token[OBJECT_CURSOR_BYTES];
    object_xml_text(xml, "IsTruncated", truncated, sizeof truncated);
    if (!object_xml_text(xml, "NextContinuationToken", token, sizeof token) && token[0] != '\0') {
        return "the continuation token is too long";
    }
    bool has_token = token[0] != '\0';
    cursor->more = truncated[0] == '\0' ? has_token : strcasecmp(truncated, "false") != 0;
    if (!cursor->more) {
        return NULL;
    }
    /* A server that knows only version 1 ignores list-type=2 and sends no token. It continues after a marker. */
    const char *next = has_token ? token : last_key;
    if (*next == '\0') {
        return "the server truncated it and did not say where to continue";
    }
    if (strcmp(next, cursor->next) == 0) {
        return "the server sent the same page again";
    }
    cursor->is_marker = !has_token;
    memcpy(cursor->next, next, strlen(next) + 1);
    return NULL;
}

const char *object_list_page(struct bytes xml, struct object_cursor *cursor, object_list_visit *visit, void *owner)
{
    char key[OBJECT_NAME_BYTES] = "";
    struct bytes rest = xml, item;
    while (object_xml_next(&rest, "Contents", &item)) {
        uint64_t size;
        if (!object_xml_text(item, "Key", key, sizeof key) || !read_size(item, &size)) {
            return "an entry has no valid Key or Size";
        }
        if (cursor->is_marker && strcmp(key, cursor->next) <= 0) {
            return "the server truncated it and supports neither continuation tokens nor markers";
        }
        char etag[128];
        object_xml_text(item, "ETag", etag, sizeof etag);
        visit(owner, key, size, etag);
    }
    return advance(xml, key, cursor);
}

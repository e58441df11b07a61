/* What a store of objects answers (XML), credentials, and the URL that leads to it. The first byte chooses. Each text that is found lies
 * in the answer, and a list comes to an end. */
#include "base/check.h"
#include "snapshot/s3/object_credentials_impl.h"
#include "snapshot/s3/object_list.h"
#include "snapshot/s3/object_url.h"
#include "snapshot/s3/object_xml.h"
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void visit(void *owner, const char *key, uint64_t size, const char *etag)
{
    (void)owner;
    (void)size;
    (void)etag;
    CHECK(strlen(key) < OBJECT_NAME_BYTES);
}

static void try_listing(struct bytes xml)
{
    struct object_cursor cursor = {0};
    if (object_list_page(xml, &cursor, visit, NULL) == NULL && cursor.more) {
        CHECK(object_list_page(xml, &cursor, visit, NULL) != NULL); /* a repeated page never loops */
    }
}

static void try_credentials(struct bytes text)
{
    struct credentials_keys file = {0}, json = {0};
    CHECK(!credentials_parse_file(text, "default", &file) || file.secret[0] != '\0');
    CHECK(!credentials_parse_json(text, &json) || json.secret[0] != '\0');
}

static void try_xml(struct bytes xml)
{
    struct bytes rest = xml, item;
    while (object_xml_next(&rest, "Contents", &item)) {
        char key[64];
        CHECK(item.data >= xml.data && item.data + item.len <= xml.data + xml.len);
        CHECK(rest.data > item.data - 1 && rest.data + rest.len == xml.data + xml.len);
        object_xml_text(item, "Key", key, sizeof key);
        CHECK(strlen(key) < sizeof key);
    }
}

static void try_url(struct bytes text)
{
    struct arena arena = {0};
    struct object_url url;
    struct object_endpoint place;
    const char *before, *copy = arena_printf(&arena, "%.*s", (int)text.len, (const char *)text.data);
    if (object_url_parse(&arena, copy, &url) == NULL && url.bucket != NULL) {
        CHECK(object_url_place(&arena, &url, url.region, &place, &before) == NULL);
    }
    arena_free(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 0) {
        struct bytes input = bytes_of(data + 1, size - 1);
        (data[0] % 2 == 0 ? try_xml : try_url)(input);
        (data[0] % 2 == 0 ? try_listing : try_credentials)(input);
    }
    return 0;
}

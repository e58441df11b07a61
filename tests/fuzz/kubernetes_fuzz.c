/* Stored Kubernetes objects: what decodes must print as JSON that is valid, safe for a terminal, and stable when it is
 * decoded again. The input is a stored value, which is also compared with a second one after "\n\n\n". The first part is
 * also parsed as an EncryptionConfiguration, whose keys decrypt the second. */
#include "base/check.h"
#include "base/crc32c.h"
#include "base/pb/pb.h"
#include "base/text/json_scan.h"
#include "cmd/common/kubernetes/changes.h"
#include "cmd/common/kubernetes/decode.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_printable(struct bytes text)
{
    CHECK(utf8_valid(text), "the output is not UTF-8");
    for (size_t i = 0; i < text.len; i++) {
        CHECK(text.data[i] >= 0x20 && text.data[i] != 0x7f, "the output has the control character %d", text.data[i]);
    }
}

static void check_change(void *arg, struct bytes path, const struct json_tree *before, const struct json_tree *after)
{
    (void)arg;
    check_printable(path);
    CHECK(path.len > 0 && (before != NULL || after != NULL));
}

static const struct json_tree *check_value(struct arena *arena, const struct kubernetes_keys *keys, struct bytes value)
{
    const struct kubernetes_object object =
        kubernetes_decode(arena, keys, bytes_str("/other/configmaps/shop/c"), value);
    CHECK((object.tree == NULL) == (object.error != NULL));
    check_printable(bytes_str(object.error != NULL ? object.error : object.warning != NULL ? object.warning : ""));
    if (object.tree == NULL) {
        return NULL;
    }
    struct buffer printed = {0}, again = {0};
    const char *reason = "";
    size_t len;
    kubernetes_set_revision(arena, object.tree, 7);
    json_tree_print(&printed, object.tree);
    CHECK(json_scan(buffer_bytes(&printed), arena, &len, &reason) == 0, "the output is not JSON: %s", reason);
    CHECK(len == printed.len, "text follows the JSON");
    check_printable(buffer_bytes(&printed));

    /* The first print replaces bytes that are not UTF-8, so compare the second with the third. */
    const struct json_tree *second = json_tree_parse(arena, buffer_bytes(&printed), JSON_SCAN_DEPTH);
    CHECK(second != NULL);
    json_tree_print(&again, second);
    const struct json_tree *third = json_tree_parse(arena, buffer_bytes(&again), JSON_SCAN_DEPTH);
    CHECK(third != NULL && changes_visit(arena, second, third, check_change, NULL) == 0, "printing changed a field");
    buffer_free(&printed);
    buffer_free(&again);
    return object.tree;
}

/* A fuzzer would never find the checksum. The first byte of the input is the algorithm. */
static struct bytes as_frame(struct arena *arena, struct bytes in)
{
    uint8_t *frame = arena_alloc(arena, in.len + 8);
    memcpy(frame, (const uint8_t[]){0, 'k', '8', 's', in.data[0]}, 5);
    memcpy(frame + 9, in.data + 1, in.len - 1);
    put_be32(frame + 5, __builtin_bswap32(crc32c(crc32c(0, frame, 5), frame + 9, in.len - 1)));
    return bytes_of(frame, in.len + 8);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    const uint8_t *split = size == 0 ? NULL : memmem(data, size, "\n\n\n", 3);
    const size_t first_len = split != NULL ? (size_t)(split - data) : size;
    struct kubernetes_keys keys;
    const char *error = kubernetes_keys_parse(&arena, bytes_of(data, first_len), &keys);
    check_printable(bytes_str(error != NULL ? error : ""));
    const struct json_tree *first = check_value(&arena, NULL, bytes_of(data, first_len));
    const struct json_tree *second =
        split != NULL ? check_value(&arena, &keys, bytes_of(split + 3, size - first_len - 3)) : NULL;
    if (first != NULL && second != NULL) {
        changes_visit(&arena, first, second, check_change, NULL);
    }
    if (size > 0) {
        check_value(&arena, NULL, as_frame(&arena, bytes_of(data, size)));
    }
    arena_free(&arena);
    return 0;
}

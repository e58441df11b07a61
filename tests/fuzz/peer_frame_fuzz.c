/* Any bytes as the response to a snapshot request; also after a valid head, so that the later parts are reached. The result
 * must not depend on how the bytes are split. */
#include "base/check.h"
#include "server/repair/peer_frame.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct result {
    const char *failure;
    enum peer_frame_part part;
    uint64_t database_bytes;
};

static struct result parse(struct bytes all, size_t step)
{
    struct peer_frame frame = {0};
    struct result result = {0};
    while (all.len > 0 && result.failure == NULL) {
        struct bytes in = bytes_of(all.data, all.len < step ? all.len : step), database;
        size_t offered = in.len;
        result.failure = peer_frame_read(&frame, &in, &database);
        CHECK(result.failure != NULL || in.len < offered);
        result.database_bytes += database.len;
        all = bytes_skip(all, offered - in.len);
    }
    result.part = frame.part;
    CHECK(frame.part > FRAME_DATABASE ? result.database_bytes == frame.database_bytes
                                      : result.database_bytes <= frame.database_bytes);
    peer_frame_free(&frame);
    return result;
}

static void compare(struct bytes all)
{
    struct result whole = parse(all, SIZE_MAX), split = parse(all, 5);
    CHECK(whole.failure == split.failure && whole.part == split.part && whole.database_bytes == split.database_bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buffer framed = {0};
    compare(bytes_of(data, size));
    peer_frame_head(&framed, 8, (struct raft_position){1, 1}, &(struct raft_conf_state){0}, bytes_str("{}"));
    buffer_append(&framed, data, size);
    compare(buffer_bytes(&framed));
    buffer_free(&framed);
    return 0;
}

/* Any bytes as a client's end of a websocket: the same messages however they are cut, and none too long. */
#include "base/check.h"
#include "base/net/http/websocket.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_all(struct bytes stream, size_t step, struct buffer *transcript)
{
    struct websocket w = {0};
    enum websocket_frame frame = WEBSOCKET_TEXT;
    struct bytes content;
    for (size_t at = 0; at < stream.len && frame != WEBSOCKET_CLOSE; at += step) {
        websocket_feed(&w, bytes_of(stream.data + at, stream.len - at < step ? stream.len - at : step));
        while (frame != WEBSOCKET_CLOSE && websocket_read(&w, &frame, &content)) {
            CHECK(content.len <= WEBSOCKET_MESSAGE_BYTES);
            buffer_printf(transcript, "%d:%zu:", (int)frame, content.len);
            buffer_append(transcript, content.data, content.len);
        }
    }
    websocket_free(&w);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buffer whole = {0}, cut = {0};
    if (size < 1) {
        return 0;
    }
    struct bytes stream = bytes_of(data + 1, size - 1);
    read_all(stream, stream.len + 1, &whole);
    read_all(stream, (size_t)data[0] + 1, &cut);
    CHECK(bytes_equal(buffer_bytes(&whole), buffer_bytes(&cut)));
    buffer_free(&whole);
    buffer_free(&cut);
    return 0;
}

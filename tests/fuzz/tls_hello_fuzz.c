/* What a client offers: any list of versions, suites and protocols is judged or written down. */
#include "base/check.h"
#include "base/net/tls/tls_impl.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buffer text = {0}, offered = {0};
    struct bytes all = bytes_of(data, size);
    tls_hello_numbers(all, &text);
    CHECK(text.len >= 2 && text.data[text.len - 1] == ']');
    tls_hello_protocols(all, &text);
    CHECK(text.data[text.len - 1] == ']');
    if (size >= 2) {
        unsigned legacy = (unsigned)data[0] << 8 | data[1];
        bool known = tls_hello_versions(bytes_of(data + 2, size - 2), legacy, 0x0303, 0x0304, &offered);
        CHECK(known == (offered.len == 0));
    }
    buffer_free(&text);
    buffer_free(&offered);
    return 0;
}

/* A peer's response to GET /members/hashkv. */
#include "core/core_impl.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct peer_hash peer = {0};
    (void)peer_hash_parse(bytes_of(data, size), &peer);
    return 0;
}

/* Any bytes as the v2 store's JSON, as a listing of the v2 API and as a Raft entry. */
#include "base/check.h"
#include "kv/cluster/v2_keys.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct v2_keys keys = {0};
    v2_keys_add_store(&keys, bytes_of(data, size));
    v2_keys_add_listing(&keys, bytes_of(data, size));
    v2_keys_apply(&keys, 1, bytes_of(data, size));
    for (size_t i = 1; i < keys.count; i++) {
        CHECK(strcmp(keys.items[i - 1].name, keys.items[i].name) < 0);
    }
    v2_keys_free(&keys);
    return 0;
}

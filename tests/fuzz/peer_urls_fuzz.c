/* Any bytes as the JSON of a .snap file, as a membership entry and as a recorded cause, from which a member collects peer URLs. */
#include "base/check.h"
#include "core/start/peer_urls.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct peer_urls urls = {0};
    const struct raft_entry entry = {.type = RAFT_ENTRY_CONF_CHANGE, .data = shared_copy(bytes_of(data, size))};
    peer_urls_add_entry(&urls, &entry);
    peer_urls_add_v2_json(&urls, bytes_of(data, size));
    size_t count = urls.count;
    peer_urls_add_v2_json(&urls, bytes_of(data, size));
    CHECK(urls.count == count && count <= size);
    char *text = mem_printf("%.*s", (int)size, (const char *)data);
    peer_urls_add_text(&urls, text);
    free(text);
    shared_unref(entry.data);
    peer_urls_free(&urls);
    return 0;
}

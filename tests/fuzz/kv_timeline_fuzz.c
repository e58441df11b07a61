/* A row of the timeline, whatever is in it: looked up by times and revisions. */
#include "kv/usage/timeline.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct timeline timeline = {0};
    struct backend *backend = backend_open_memory();
    struct backend_read *read;
    struct moment moment;
    uint8_t key[12] = "time";
    key[11] = size > 1 ? data[1] : 0; /* the index of the first moment, if it is a small one */
    struct backend_op op = {BACKEND_PUT, BACKEND_KEDGE, bytes_of(key, sizeof key), bytes_of(data, size)};
    if (backend_commit(backend, &(struct backend_batch){.ops = &op, .count = 1}) == 0 &&
        backend_read_begin(backend, &read) == 0) {
        timeline_load(&timeline, read);
        for (int64_t i = -1; i < 300; i += 7) {
            timeline_at(&timeline, read, i, &moment);
            timeline_time(&timeline, read, i);
        }
        timeline_at(&timeline, read, INT64_MAX, &moment);
        timeline_time(&timeline, read, INT64_MAX);
        backend_read_end(read);
    }
    timeline_free(&timeline);
    backend_close(backend);
    return 0;
}

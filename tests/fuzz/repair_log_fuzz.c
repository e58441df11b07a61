/* The record of repairs. The input is parsed as it is, and again as one line with a valid checksum. */
#include "base/check.h"
#include "base/crc32c.h"
#include "core/member/repair_log.h"
#include <inttypes.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void parse(struct bytes text)
{
    struct repair_history history;
    repair_history_parse(text, &history);
    for (size_t i = 0; i < history.count; i++) {
        const struct repair_record *record = &history.records[i];
        CHECK(record->kind < REPAIR_KINDS && record->state < REPAIR_STATES);
        CHECK(strpbrk(record->dir, "./") == NULL && strchr(record->cause, '\n') == NULL);
    }
    repair_history_free(&history);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buffer line = {0};
    parse(bytes_of(data, size));
    buffer_append(&line, data, size);
    buffer_printf(&line, " crc=%08" PRIx32 "\n", crc32c(0, data, size));
    parse(buffer_bytes(&line));
    buffer_free(&line);
    return 0;
}

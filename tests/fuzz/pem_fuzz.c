/* PEM files: every block lies within the text that was consumed for it. */
#include "base/check.h"
#include "base/text/pem.h"
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    uint8_t *text = memcpy(mem_alloc(size), data, size);
    struct pem_reader reader = {.data = text, .len = size};
    struct pem_block block;
    for (const uint8_t *start = text; pem_next(&reader, &block); start = reader.data) {
        CHECK(start < block.label.data && block.label.data + block.label.len < block.content.data);
        CHECK(block.content.data + block.content.len < reader.data);
    }
    CHECK(reader.len == 0 && reader.data == text + size);
    free(text);
    return 0;
}

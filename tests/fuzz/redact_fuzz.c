/* Any text can be redacted, and a redacted URL never keeps a query that is not kedge's own. */
#include "base/check.h"
#include "base/text/redact.h"
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    const char *text = arena_printf(&arena, "%.*s", (int)size, size == 0 ? "" : (const char *)data);
    const char *shown = redact_url(&arena, text), *query = strchr(shown, '?');
    if (strncmp(text, "https://", 8) == 0 && query != NULL) {
        CHECK(strcmp(query + 1, REDACTED) == 0);
    }
    arena_free(&arena);
    return 0;
}

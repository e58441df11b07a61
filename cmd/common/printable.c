/* Escapes text from a server or from a backup into an arena. */
#include "cmd/common/printable.h"
#include "base/text/escape.h"

#define LIMIT 8192

const char *printable(struct arena *arena, const char *text)
{
    char escaped[LIMIT];
    return arena_printf(arena, "%s", escape_text_into(escaped, sizeof escaped, bytes_str(text)));
}

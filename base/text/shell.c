#include "base/text/shell.h"

const char *shell_quote(struct arena *arena, const char *word)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789@%_+=:,./-";
    if (*word != '\0' && word[strspn(word, plain)] == '\0') {
        return word;
    }
    const char *start = "";
    for (const char *quote; (quote = strchr(word, '\'')) != NULL; word = quote + 1) {
        start = arena_printf(arena, "%s%.*s'\\''", start, (int)(quote - word), word);
    }
    return arena_printf(arena, "'%s%s'", start, word);
}

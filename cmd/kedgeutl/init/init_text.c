/* Paths and YAML words for the files of `kedgeutl init`. */
#include "cmd/kedgeutl/init/init_text.h"

#include "base/text/gotext.h"
#include "base/text/yaml_scalar.h"

/* Go's quoting is also YAML's. */
const char *init_yaml_word(struct arena *arena, const char *text)
{
    struct yaml_value value = {0};
    const bool plain = text[strspn(text, INIT_ALPHANUMERIC "._/-")] == '\0' && *text != '-' && *text != '.' &&
                       yaml_scalar(arena, bytes_str(text), NULL, true, &value) && value.kind == YAML_TEXT;
    return plain ? text : gotext_quoted(arena, text);
}

bool init_path_is_within(const char *path, const char *directory)
{
    size_t len = strlen(directory);
    return strncmp(path, directory, len) == 0 && (path[len] == '/' || path[len] == '\0');
}

const char *init_without_trailing_slashes(struct arena *arena, const char *path)
{
    size_t len = strlen(path);
    while (len > 1 && path[len - 1] == '/') {
        len--;
    }
    return arena_printf(arena, "%.*s", (int)len, path);
}

bool init_is_printable(const char *text)
{
    while (*text >= ' ' && *text <= '~') {
        text++;
    }
    return *text == '\0';
}

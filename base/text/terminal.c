/* Measures, colors and cuts text for a terminal. */
#include "base/text/terminal.h"

#include <stdlib.h>
#include <unistd.h>

bool terminal_is_dumb(void)
{
    const char *term = getenv("TERM");
    return term != NULL && strcmp(term, "dumb") == 0;
}

bool terminal_has_color(int fd)
{
    const char *no_color = getenv("NO_COLOR");
    return isatty(fd) && !terminal_is_dumb() && (no_color == NULL || *no_color == '\0');
}

const char *terminal_paint(struct arena *arena, bool enabled, enum terminal_color color, const char *text)
{
    return enabled ? arena_printf(arena, "\033[%dm%s\033[0m", (int)color, text) : text;
}

/* Steps over one character or control sequence, and returns its width. wcwidth would need a UTF-8 locale. */
static size_t step(const char **text)
{
    const char *start = (*text)++;
    if (start[0] == '\033' && start[1] == '[') {
        *text = start + 2 + strspn(start + 2, "0123456789;?");
        *text += **text != '\0';
        return 0;
    }
    while (((uint8_t) * *text & 0xc0) == 0x80) {
        ++*text;
    }
    return (uint8_t)*start >= 0xe3 ? 2 : 1; /* from U+3000 on */
}

size_t terminal_width(const char *text)
{
    size_t width = 0;
    while (*text != '\0') {
        width += step(&text);
    }
    return width;
}

const char *terminal_shorten(struct arena *arena, const char *name, size_t columns)
{
    size_t rest = terminal_width(name), head_width = 0;
    if (rest <= columns) {
        return name;
    }
    const char *tail = name;
    while (head_width + 1 < columns / 2) {
        head_width += step(&tail);
    }
    int head_len = (int)(tail - name);
    for (rest -= head_width; rest > 0 && head_width + 1 + rest > columns;) {
        rest -= step(&tail);
    }
    return arena_printf(arena, "%.*s…%s", head_len, name, tail);
}

const char *terminal_wrap(struct arena *arena, const char *line, size_t columns)
{
    char *wrapped = arena_printf(arena, "%s", line), *space = NULL;
    size_t column = 0, word = 0;
    for (const char *at = line; *at != '\0';) {
        bool is_space = *at == ' ';
        space = is_space ? wrapped + (at - line) : space;
        size_t width = step(&at);
        column += width;
        word = is_space ? 0 : word + width;
        if (column > columns && space != NULL) {
            *space = '\n';
            space = NULL;
            column = word;
        }
    }
    return wrapped;
}

void terminal_clip(struct buffer *out, const char *text, size_t lines, size_t columns)
{
    size_t line = 0, column = 0;
    while (*text != '\0' && line < lines) {
        const char *start = text;
        size_t width = step(&text);
        column = *start == '\n' ? 0 : column + width;
        if (width == 0 || column <= columns) {
            buffer_append(out, start, (size_t)(text - start));
        }
        line += *start == '\n';
    }
}

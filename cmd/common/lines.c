/* Reads standard input line by line, decodes UTF-16, and reports the position of invalid input (see lines.h). */
#include "cmd/common/lines.h"

#include "base/text/gotext.h"
#include <ctype.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define MARK "\xef\xbb\xbf"

void lines_begin(struct lines *lines)
{
    *lines = (struct lines){.typed = isatty(STDIN_FILENO) != 0};
}

/* --- UTF-16 ------------------------------------------------------------------------------------------------------- */

static int take_mark(void)
{
    int first = getc(stdin), second = first == 0xff || first == 0xfe ? getc(stdin) : EOF;
    if (second == (first ^ 1)) {
        return first;
    }
    ungetc(second, stdin); /* which does nothing with EOF */
    ungetc(first, stdin);
    return 0;
}

/* Reads one UTF-16 code unit. Returns -1 at the end of the input. */
static int32_t next_unit(int mark)
{
    int first = getc(stdin), second = getc(stdin);
    return second == EOF ? -1 : mark == 0xff ? second << 8 | first : first << 8 | second;
}

static size_t get_utf16(int mark, char **text)
{
    struct buffer line = {0};
    int32_t rune = 0;
    while (rune != '\n' && (rune = next_unit(mark)) >= 0) {
        if (rune >= 0xd800 && rune < 0xdc00) {
            rune = 0x10000 + ((rune - 0xd800) << 10) + ((next_unit(mark) - 0xdc00) & 0x3ff);
        }
        gotext_append_rune(&line, (uint32_t)rune);
    }
    size_t len = line.len;
    buffer_append(&line, "", 1);
    *text = (char *)line.data;
    return len;
}

/* --- reading a line ----------------------------------------------------------------------------------------------- */

static size_t get_line(struct lines *lines, char **text)
{
    size_t size = 0;
    lines->mark = lines->number == 0 ? take_mark() : lines->mark;
    if (lines->mark != 0) {
        return get_utf16(lines->mark, text);
    }
    ssize_t len = getline(text, &size, stdin);
    return len < 0 ? 0 : (size_t)len;
}

char *lines_next(struct lines *lines)
{
    char *text = NULL;
    size_t len = lines->wrong == NULL ? get_line(lines, &text) : 0;
    if (lines->wrong == NULL && (len == 0 || memchr(text, '\0', len) != NULL)) {
        lines->wrong = len == 0 ? "EOF" : "the line contains a NUL byte: write it as \"\\x00\"";
    }
    if (lines->wrong != NULL) {
        free(text);
        return NULL;
    }
    lines->number++;
    char *start = text + (len >= 3 && memcmp(text, MARK, 3) == 0 ? 3 : 0), *end = text + len;
    while (start < end && isspace((unsigned char)*start)) {
        start++;
    }
    while (end > start && isspace((unsigned char)end[-1])) {
        end--;
    }
    memmove(text, start, (size_t)(end - start));
    text[end - start] = '\0';
    return text;
}

/* --- error reporting ---------------------------------------------------------------------------------------------- */

void lines_report_position(const struct lines *lines, const char *text)
{
    if (lines->typed) {
        fprintf(stderr, "Please enter that line again:\n");
    } else {
        fprintf(stderr, "At line %ld of standard input: %s\n", lines->number, text);
    }
}

/* Whether reading cannot block: stdin is a regular file, or a pipe that its writer has closed. */
static bool has_ended(void)
{
    struct stat is;
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    return (fstat(STDIN_FILENO, &is) == 0 && S_ISREG(is.st_mode)) ||
           (poll(&input, 1, 0) == 1 && (input.revents & POLLHUP) != 0);
}

void lines_warn_unread(struct lines *lines)
{
    char *text = NULL;
    if (lines->typed || !has_ended()) {
        return;
    }
    do {
        free(text);
        text = lines_next(lines);
    } while (text != NULL && *text == '\0');
    if (text != NULL) {
        fprintf(stderr, "Warning: ignoring standard input from line %ld onward: %s\n", lines->number, text);
    }
    free(text);
}

/* Reads a password from the terminal without echo, or from standard input. */
#include "cmd/common/password.h"
#include "cmd/common/lines.h"
#include "cmd/common/signals.h"
#include <stdio.h>
#include <stdlib.h>
#include <termios.h>
#include <unistd.h>

const char *password_read(struct arena *arena)
{
    struct lines lines;
    lines_begin(&lines);
    char *line = lines_next(&lines);
    const char *password = line == NULL ? "" : arena_printf(arena, "%s", line);
    free(line);
    return password;
}

static struct termios shown; /* the terminal's original settings */

static void on_ending(int number)
{
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &shown);
    raise(number);
}

/* etcdctl prompts on standard output. If that is redirected, prompt on standard error so that the user sees it. */
static FILE *place_to_ask(void)
{
    return isatty(STDIN_FILENO) && !isatty(STDOUT_FILENO) ? stderr : stdout;
}

const char *password_ask(struct arena *arena, const char *prompt)
{
    FILE *place = place_to_ask();
    bool hides = tcgetattr(STDIN_FILENO, &shown) == 0;
    fprintf(place, "%s", prompt);
    fflush(place);
    if (hides) {
        struct termios hidden = shown;
        hidden.c_lflag &= ~(tcflag_t)ECHO;
        signals_catch(on_ending);
        tcsetattr(STDIN_FILENO, TCSAFLUSH, &hidden);
    }
    const char *password = password_read(arena);
    if (hides) {
        tcsetattr(STDIN_FILENO, TCSAFLUSH, &shown);
        signals_release(on_ending);
    }
    fprintf(place, "\n");
    fflush(place);
    return password;
}

/* The top command: shows storage usage, request rates and clients. It refreshes on a terminal and prints once
 * otherwise. */
#include "cmd/kedgectl/status/top.h"
#include "base/os/clock.h"
#include "base/text/gotext.h"
#include "base/text/terminal.h"
#include "cmd/common/output/print.h"
#include "cmd/common/signals.h"
#include "cmd/kedgectl/status/status.h"
#include "cmd/kedgectl/status/verbs.h"
#include "grpc/status/overview.h"
#include <poll.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/signalfd.h>
#include <termios.h>
#include <unistd.h>

#define SAMPLE_MS 1000         /* between the two samples, without a terminal */
#define HEALTH_TIMEOUT_MS 2000 /* a member that hangs delays each refresh by this much */

/* The last two samples. */
struct answers {
    struct top_answer both[2];
    unsigned last;
};

/* Takes a sample. Its allocations are freed with the sample, because top may run for days. */
static const char *look(struct top *top, struct answers *answers)
{
    struct top_answer *next = &answers->both[1 - answers->last];
    struct arena *arena = &top->s.call->arena;
    arena_free(&next->arena);
    struct arena kept = *arena;
    *next = (struct top_answer){0};
    *arena = (struct arena){0};
    const char *error = top->page->ask(top, next);
    arena_join(&next->arena, arena);
    *arena = kept;
    answers->last = 1 - answers->last;
    return error;
}

static void print(const struct top *top, const struct answers *answers, const struct top_screen *screen)
{
    const struct top_answer *now = &answers->both[answers->last], *before = &answers->both[1 - answers->last];
    top->page->print(top, now, before->message == NULL ? now : before, screen);
}

static void forget(struct answers *answers)
{
    for (int i = 0; i < 2; i++) {
        arena_free(&answers->both[i].arena);
        answers->both[i] = (struct top_answer){0};
    }
}

/* --- once --------------------------------------------------------------------------------------------------------- */

static int once(struct top *top, struct answers *answers)
{
    struct printer *p = &top->s.printer;
    const char *error = look(top, answers);
    const bool encoded = p->format != PRINT_SIMPLE && p->format != PRINT_TABLE;
    if (error == NULL && top->page->has_rates && !encoded) {
        usleep(SAMPLE_MS * 1000);
        error = look(top, answers);
    }
    if (error != NULL) {
        return cli_fail(CLI_ERROR, "%s", error);
    }
    const struct top_answer *last = &answers->both[answers->last];
    if (last->missing != NULL) {
        fprintf(stderr, "%s\n", last->missing);
    }
    if (encoded) {
        return print_encoded(p, last->message);
    }
    print(top, answers, &(struct top_screen){&p->out, p->arena, SIZE_MAX, SIZE_MAX, terminal_has_color(STDOUT_FILENO)});
    return CLI_OK;
}

/* --- on a terminal ------------------------------------------------------------------------------------------------ */

struct window {
    bool color;
    int resized;          /* a signalfd for SIGWINCH */
    struct buffer health; /* the line about the cluster's health */
    uint64_t health_ns;   /* when it was collected */
};

static struct termios before; /* the terminal's original settings */

static void restore_terminal(void)
{
    static const char show[] = "\033[?25h\033[?1049l";
    tcsetattr(STDIN_FILENO, TCSANOW, &before);
    (void)!write(STDOUT_FILENO, show, sizeof show - 1);
}

static void on_ending(int number)
{
    restore_terminal();
    raise(number);
}

static void take_terminal(void)
{
    struct termios quiet;
    tcgetattr(STDIN_FILENO, &before);
    quiet = before;
    quiet.c_lflag &= ~(tcflag_t)(ECHO | ICANON);
    signals_catch(on_ending);
    tcsetattr(STDIN_FILENO, TCSANOW, &quiet);
    printf("\033[?1049h\033[?25l");
    fflush(stdout);
}

static void check_health(struct top *top, struct window *window)
{
    struct session *s = &top->s;
    struct arena *arena = &s->call->arena, kept = *arena;
    struct status status;
    uint64_t timeout_ms = s->timeout_ms;
    *arena = (struct arena){0};
    s->timeout_ms = timeout_ms < HEALTH_TIMEOUT_MS ? timeout_ms : HEALTH_TIMEOUT_MS;
    window->health.len = 0;
    if (status_collect(s, &status) == NULL) {
        overview_headline(&status.overview, window->color, &window->health);
    } else {
        buffer_printf(&window->health, "The cluster's health is unknown: run kedgectl status\n");
    }
    window->health_ns = clock_monotonic_ns();
    s->timeout_ms = timeout_ms;
    arena_free(arena);
    *arena = kept;
}

/* The last line stays empty, because a line feed there would scroll the window. */
static void draw(const struct top *top, const struct answers *answers, const struct window *window)
{
    struct buffer text = {0}, out = {0};
    struct arena arena = {0};
    struct winsize size = {0};
    const char *missing = answers->both[answers->last].missing;
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_row == 0 || size.ws_col == 0) {
        size = (struct winsize){.ws_row = 24, .ws_col = 80};
    }
    buffer_printf(&text, "%s\n",
                  terminal_paint(&arena, window->color, missing != NULL ? TERMINAL_YELLOW : TERMINAL_CYAN,
                                 missing != NULL
                                     ? missing
                                     : "1 members  2 keys  3 clients  4 watchers  5 events  s: sort  q: quit"));
    if (top->page != top_members) {
        buffer_append(&text, window->health.data, window->health.len);
    }
    print(top, answers,
          &(struct top_screen){&text, &arena, size.ws_row > 2 ? size.ws_row - 2U : 1, size.ws_col, window->color});
    buffer_append(&text, "", 1);
    buffer_printf(&out, "\033[H\033[J");
    terminal_clip(&out, (const char *)text.data, size.ws_row - 1U, size.ws_col);
    fwrite(out.data, 1, out.len, stdout);
    fflush(stdout);
    buffer_free(&text);
    buffer_free(&out);
    arena_free(&arena);
}

/* Handles a key press. Switching to another view discards the samples. */
static void turn_to(struct top *top, struct answers *answers, char key)
{
    const struct top_page *page = top->page;
    bool groups = page >= top_groups && page < top_groups + TOP_GROUPS;
    if (key == 's' && groups) {
        top->page = &top_groups[(page - top_groups + 1) % TOP_GROUPS];
        return;
    }
    if (key == top_groups->key && !groups) {
        top->page = top_groups;
    }
    for (size_t i = 0; i < TOP_MEMBERS; i++) {
        top->page = key == top_members[i].key ? &top_members[i] : top->page;
    }
    if (top->page != page) {
        forget(answers);
    }
}

/* Redraws if the window is resized meanwhile. Returns false if the user quits. */
static bool wait_for_key(struct top *top, struct answers *answers, const struct window *window, int timeout_ms)
{
    struct pollfd in[] = {{.fd = STDIN_FILENO, .events = POLLIN}, {.fd = window->resized, .events = POLLIN}};
    struct signalfd_siginfo resize;
    while (poll(in, 2, timeout_ms) > 0 && in[0].revents == 0 && read(window->resized, &resize, sizeof resize) > 0) {
        draw(top, answers, window);
    }
    char key = 0;
    if (in[0].revents != 0 && read(STDIN_FILENO, &key, 1) != 1) {
        return false;
    }
    turn_to(top, answers, key);
    return key != 'q';
}

static int live(struct top *top, struct answers *answers, int interval_ms, const sigset_t *resize)
{
    struct window window = {.color = terminal_has_color(STDOUT_FILENO), .resized = signalfd(-1, resize, SFD_CLOEXEC)};
    const char *error = NULL;
    take_terminal();
    do {
        bool stale =
            window.health_ns == 0 || clock_monotonic_ns() - window.health_ns >= (uint64_t)interval_ms * 1000000;
        error = look(top, answers);
        if (error == NULL && stale && top->page != top_members) {
            check_health(top, &window);
        }
        if (error == NULL) {
            draw(top, answers, &window);
        }
    } while (error == NULL && wait_for_key(top, answers, &window, interval_ms));
    signals_release(on_ending);
    restore_terminal();
    if (window.resized >= 0) {
        close(window.resized);
    }
    buffer_free(&window.health);
    return error != NULL ? cli_fail(CLI_ERROR, "%s", error) : CLI_OK;
}

/* --- the command -------------------------------------------------------------------------------------------------- */

static const struct top_page *find_page(const char *by)
{
    for (size_t i = 0; i < TOP_GROUPS + TOP_MEMBERS; i++) {
        const struct top_page *page = i < TOP_GROUPS ? &top_groups[i] : &top_members[i - TOP_GROUPS];
        if (page->by != NULL && strcmp(by, page->by) == 0) {
            return page;
        }
    }
    return NULL;
}

static int settle(struct top *top, struct cli_call *call)
{
    int64_t depth = cli_number(call, "depth");
    const char *by = cli_string(call, "by");
    top->page = find_page(by);
    if (top->page == NULL) {
        return cli_fail(CLI_BAD_ARGS, "--by must be bytes, keys, writes, reads, clients, watchers or events, not %s",
                        gotext_quoted(&call->arena, by));
    }
    if (call->arg_count > 1 || depth < 0 || depth > 100 || cli_number(call, "interval") < 100000000) {
        return cli_fail(CLI_BAD_ARGS,
                        "top takes at most one prefix, a --depth of 0 to 100, and an --interval of at least 100ms");
    }
    return 0;
}

const char top_about[] =
    "Shows the number and size of live keys, and the writes and reads per second, for each group of keys, such as\n"
    "/registry/pods/ or /registry/kyverno.io/admissionreports/. Reads and writes are those of the whole cluster. They\n"
    "are counted per resource type, not in finer detail. An unknown rate is shown as -, and one that lacks some\n"
    "members ends with +.\n"
    "\n"
    "HISTORY is the size of the old revisions and deleted keys that a compaction can discard, or - if the member does\n"
    "not report it. --by=bytes sorts by SIZE plus HISTORY, and includes groups whose keys are all deleted.\n"
    "In a pipe or file, the table covers only live keys, and lines that start with # name the large histories.\n"
    "\n"
    "--by=clients lists the client connections of all members, busiest first. --by=watchers lists the watching\n"
    "clients. BEHIND is the number of their watchers that are catching up. WAITING is the size of the events queued\n"
    "in memory, without those that are still to be read from the history. --by=events lists recent cluster events.\n"
    "\n"
    "On a terminal, the display refreshes continuously and shows the cluster's health. Press 1 to 5 to switch views\n"
    "(view 1 has the findings and members), s to change the sort order, and q to quit. Set NO_COLOR to turn off\n"
    "colors. If the output is not a terminal, or TERM is dumb, top takes two samples within a second and prints the\n"
    "result.";

int verb_top(struct cli_call *call)
{
    struct top top = {0};
    struct answers answers = {0};
    sigset_t resize;
    sigemptyset(&resize);
    sigaddset(&resize, SIGWINCH);
    pthread_sigmask(SIG_BLOCK, &resize, NULL); /* before any thread starts, so that only the signalfd gets it */
    int status = settle(&top, call);
    status = status != 0 ? status : session_open(&top.s, call);
    if (status != 0) {
        return status;
    }
    bool terminal = isatty(STDIN_FILENO) && isatty(STDOUT_FILENO) && top.s.printer.format == PRINT_SIMPLE;
    bool goes_on = terminal && !terminal_is_dumb() && !cli_bool(call, "once");
    status =
        goes_on ? live(&top, &answers, (int)(cli_number(call, "interval") / 1000000), &resize) : once(&top, &answers);
    forget(&answers);
    arena_free(&top.members_arena);
    return session_end(&top.s, status);
}

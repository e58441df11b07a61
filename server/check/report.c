/* Collects the findings of --check-config from its child processes, and prints them by severity. */
#include "server/check/report.h"

#include "base/check.h"
#include "base/log_divert.h"
#include "base/os/write_all.h"
#include "base/text/escape.h"
#include "server/config/flags.h"
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define SECTION_BYTES ((size_t)256 << 10)
#define FIELD_BYTES 4096

enum kind { REFUSAL, DEFECT, WARNING, NOTE, KINDS };

struct section {
    unsigned count; /* includes findings that did not fit into `text` */
    size_t len;
    char text[SECTION_BYTES];
};

static struct section *sections; /* one for each kind; shared with the children, which run one at a time */
static const struct check_step *current;

/* Settings may contain secrets and control characters. */
static void append(struct buffer *out, const char *before, const char *text)
{
    if (text != NULL && *text != '\0') {
        char *shown = mem_strdup(text);
        flags_hide_in_text(shown);
        buffer_printf(out, "%s", before);
        escape_text(out, bytes_str(shown), FIELD_BYTES);
        free(shown);
    }
}

static void add(enum kind kind, const char *what, const char *cause, struct bytes details, const char *advice)
{
    static const char *const labels[] = {"error", "error", "warning", "note"};
    struct section *section = &sections[kind];
    struct buffer text = {0};
    buffer_printf(&text, "%s: %s", labels[kind], current->subject);
    append(&text, ": ", what);
    append(&text, ": ", cause);
    buffer_append(&text, details.data, details.len);
    append(&text, "\n  next: ", advice);
    buffer_printf(&text, "\n");
    if (memmem(section->text, section->len, text.data, text.len) == NULL) {
        section->count++;
        if (text.len <= SECTION_BYTES - section->len) {
            memcpy(section->text + section->len, text.data, text.len);
            section->len += text.len;
        }
    }
    buffer_free(&text);
}

static void append_field(struct buffer *out, const struct log_field *field)
{
    if (field->kind == LOG_STR && field->text != NULL && *field->text != '\0') {
        buffer_printf(out, "\n  %s:", field->name);
        append(out, " ", field->text);
    } else if (field->kind == LOG_INT || field->kind == LOG_UINT) {
        buffer_printf(out, "\n  %s: %" PRId64, field->name, field->number);
    }
}

static void receive(enum log_level level, const char *message, const struct log_field *fields, size_t count)
{
    const char *cause = NULL, *advice = level > LOG_WARN ? current->advice : NULL;
    struct buffer details = {0};
    for (size_t i = 0; i < count; i++) {
        if (strcmp(fields[i].name, "error") == 0) {
            cause = fields[i].text;
        } else if (strcmp(fields[i].name, "advice") == 0) {
            advice = fields[i].text;
        } else {
            append_field(&details, &fields[i]);
        }
    }
    /* That is etcd's message for an unusable certificate. It would mislead here, where nothing listens. */
    const char *what = strcmp(message, "listener failed") == 0 ? NULL : message;
    add(level > LOG_WARN ? REFUSAL : WARNING, what, cause, buffer_bytes(&details), advice);
    buffer_free(&details);
}

void report_begin(const struct check_step *step)
{
    sections = mmap(NULL, KINDS * sizeof *sections, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(sections != MAP_FAILED);
    current = step;
    signal(SIGCHLD, SIG_DFL); /* waitpid fails if the parent process left it ignored */
    log_configure(LOG_WARN, LOG_JSON);
    log_divert(receive);
}

void report_run(const struct check_step *step, struct config *config)
{
    const unsigned refusals = sections[REFUSAL].count;
    int status = 0;
    current = step;
    const pid_t child = fork();
    if (child == 0) {
        alarm(step->limit_s);
        step->run(config);
        _exit(0);
    }
    if (child < 0 || waitpid(child, &status, 0) != child) {
        log_error("cannot run the check", log_str("error", strerror(errno)), log_str("advice", "try again"));
    } else if (WIFSIGNALED(status) && WTERMSIG(status) == SIGALRM) {
        log_error("the check timed out", log_uint("seconds", step->limit_s),
                  log_str("advice", "look for a file system or name server that does not respond"));
    } else if (status != 0 && sections[REFUSAL].count == refusals) {
        log_error("the check ended abnormally", log_int("wait-status", status));
    }
}

void report_defect(const char *what, const char *cause, const char *advice)
{
    add(DEFECT, what, cause, (struct bytes){0}, advice);
}

void report_note(const char *text)
{
    add(NOTE, text, NULL, (struct bytes){0}, NULL);
}

int report_end(void)
{
    const unsigned errors = sections[REFUSAL].count + sections[DEFECT].count, warnings = sections[WARNING].count;
    struct buffer out = {0};
    for (size_t kind = 0; kind < KINDS; kind++) {
        buffer_printf(&out, "%.*s%s", (int)sections[kind].len, sections[kind].text, sections[kind].len > 0 ? "\n" : "");
    }
    buffer_printf(&out, "%u error%s, %u warning%s. %s\n", errors, errors == 1 ? "" : "s", warnings,
                  warnings == 1 ? "" : "s",
                  sections[REFUSAL].count > 0 ? "The member would not start."
                  : errors > 0                ? "The member would start, but it would not work as configured."
                                              : "The configuration is valid.");
    write_all(STDOUT_FILENO, buffer_bytes(&out));
    buffer_free(&out);
    return errors > 0;
}

/* Each line is built in a thread-local buffer and written with one write, so lines from different threads and
 * processes never interleave. The format is zap's, as etcd configures it (logs.tsv, the format rows):
 *
 *   {"level":"info","ts":"2026-01-02T15:04:05.000000Z","caller":"raft/raft.c:10","msg":"…","field":…}
 *   2026-01-02T15:04:05.000000Z<TAB>info<TAB>raft/raft.c:10<TAB>…<TAB>{"field": …} */
#include "base/log.h"
#include "base/log_divert.h"
#include "base/os/clock.h"
#include "base/os/write_all.h"
#include "base/text/escape.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static atomic_int minimum = LOG_INFO;
static atomic_int line_format = LOG_JSON;
static int64_t (*_Atomic clock_us)(void);
static atomic_int output_fd = STDERR_FILENO;
static atomic_bool never_waits;
static void (*_Atomic at_end)(void);
static log_receiver *_Atomic diverted_to;
static atomic_uint_least64_t lost_lines;

#define LAST_LINE_MS 1000
#define FIELD_BYTES 8192 /* limit per message or field, which may hold a client's text of any length */

void log_configure(enum log_level level, enum log_format format)
{
    atomic_store(&minimum, (int)level);
    atomic_store(&line_format, (int)format);
}

void log_output(int fd)
{
    atomic_store(&output_fd, fd);
}

void log_divert(log_receiver *receiver)
{
    atomic_store(&diverted_to, receiver);
}

void log_clock(int64_t (*now_us)(void))
{
    atomic_store(&clock_us, now_us);
}

bool log_enabled(enum log_level level)
{
    return (int)level >= atomic_load_explicit(&minimum, memory_order_relaxed);
}

/* --- values ------------------------------------------------------------------------------------------------------- */

static void append_char(struct buffer *b, char c)
{
    *buffer_reserve(b, 1) = (uint8_t)c;
    b->len++;
}

static void append_text(struct buffer *b, const char *text)
{
    buffer_append(b, text, strlen(text));
}

static void append_json_string(struct buffer *b, struct bytes text)
{
    escape_json(b, text, FIELD_BYTES);
}

/* A fraction of up to nine digits without its trailing zeros: 1500000000 / 10^9 -> "1.5". */
static void append_fraction(struct buffer *b, uint64_t v, uint64_t unit)
{
    buffer_printf(b, "%" PRIu64, v / unit);
    uint64_t rest = v % unit;
    if (rest == 0) {
        return;
    }
    append_char(b, '.');
    while (rest > 0) {
        unit /= 10;
        append_char(b, (char)('0' + rest / unit));
        rest %= unit;
    }
}

/* Go's time.Duration text: 1h2m3.5s, 1.5s, 20ms, 1.2µs, 5ns, 0s. */
static void append_duration(struct buffer *b, int64_t ns)
{
    uint64_t v = ns < 0 ? 0 - (uint64_t)ns : (uint64_t)ns;
    append_text(b, ns < 0 ? "\"-" : "\"");
    if (v == 0) {
        append_text(b, "0s");
    } else if (v < 1000) {
        buffer_printf(b, "%" PRIu64 "ns", v);
    } else if (v < 1000000) {
        append_fraction(b, v, 1000);
        append_text(b, "µs");
    } else if (v < 1000000000) {
        append_fraction(b, v, 1000000);
        append_text(b, "ms");
    } else {
        const uint64_t second = 1000000000, minute = 60 * second, hour = 60 * minute;
        if (v >= hour) {
            buffer_printf(b, "%" PRIu64 "h", v / hour);
        }
        if (v >= minute) {
            buffer_printf(b, "%" PRIu64 "m", v % hour / minute);
        }
        append_fraction(b, v % minute, second);
        append_char(b, 's');
    }
    append_char(b, '"');
}

static void append_strings(struct buffer *b, const char *const *texts, const char *separator)
{
    size_t start = b->len;
    append_char(b, '[');
    for (size_t i = 0; texts != NULL && texts[i] != NULL; i++) {
        append_text(b, i == 0 ? "" : separator);
        if (b->len - start > FIELD_BYTES) {
            append_text(b, "\"...\"");
            break;
        }
        append_json_string(b, bytes_str(texts[i]));
    }
    append_char(b, ']');
}

/* With a fixed clock, times are printed in UTC, so that the output is the same on every machine. */
static void append_time(struct buffer *b, int64_t us)
{
    time_t seconds = (time_t)(us / 1000000);
    struct tm local;
    char text[40];
    if (atomic_load(&clock_us) != NULL) {
        gmtime_r(&seconds, &local);
    } else {
        localtime_r(&seconds, &local);
    }
    strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", &local);
    append_text(b, text);
    if (atomic_load(&line_format) != LOG_CONSOLE_SECONDS) {
        buffer_printf(b, ".%06d", (int)(us % 1000000));
    }
    strftime(text, sizeof text, "%z", &local);
    append_text(b, local.tm_gmtoff == 0 ? "Z" : text);
}

static void append_value(struct buffer *b, const struct log_field *field, const char *separator)
{
    switch (field->kind) {
    case LOG_STR:
        append_json_string(b, bytes_str(field->text == NULL ? "" : field->text));
        break;
    case LOG_BYTES:
        append_json_string(b, field->bytes);
        break;
    case LOG_INT:
        buffer_printf(b, "%" PRId64, field->number);
        break;
    case LOG_UINT:
        buffer_printf(b, "%" PRIu64, (uint64_t)field->number);
        break;
    case LOG_BOOL:
        append_text(b, field->number ? "true" : "false");
        break;
    case LOG_HEX:
        buffer_printf(b, "\"%" PRIx64 "\"", (uint64_t)field->number);
        break;
    case LOG_DURATION:
        append_duration(b, field->number);
        break;
    case LOG_TIME:
        append_char(b, '"');
        append_time(b, field->number);
        append_char(b, '"');
        break;
    case LOG_STRS:
        append_strings(b, field->texts, separator);
        break;
    }
}

int64_t log_now_us(void)
{
    int64_t (*fixed)(void) = atomic_load(&clock_us);
    return fixed != NULL ? fixed() : clock_wall_ns() / 1000;
}

/* --- lines -------------------------------------------------------------------------------------------------------- */

static const char *level_name(enum log_level level)
{
    static const char *const names[] = {"debug", "info", "warn", "error", "panic", "fatal"};
    return names[level];
}

/* Shortens the path to its last directory and the file name, as in etcd's "caller" field. */
static const char *caller_path(const char *file)
{
    const char *shown = file, *slash = NULL;
    for (const char *p = file; *p != '\0'; p++) {
        if (*p == '/') {
            shown = slash == NULL ? file : slash + 1;
            slash = p;
        }
    }
    return shown;
}

/* A first field "logger" names the component (raft). As in zap, it is printed before the caller. */
static bool names_logger(const struct log_field *fields, size_t count)
{
    return count > 0 && fields[0].kind == LOG_STR && strcmp(fields[0].name, "logger") == 0;
}

static void append_json_line(struct buffer *b, enum log_level level, const char *file, int line, const char *message,
                             const struct log_field *fields, size_t count)
{
    buffer_printf(b, "{\"level\":\"%s\",\"ts\":\"", level_name(level));
    append_time(b, log_now_us());
    append_text(b, "\",");
    if (names_logger(fields, count)) {
        append_text(b, "\"logger\":");
        append_value(b, fields, ",");
        append_char(b, ',');
        fields++;
        count--;
    }
    buffer_printf(b, "\"caller\":\"%s:%d\",\"msg\":", caller_path(file), line);
    append_json_string(b, bytes_str(message));
    for (size_t i = 0; i < count; i++) {
        append_char(b, ',');
        append_json_string(b, bytes_str(fields[i].name));
        append_char(b, ':');
        append_value(b, &fields[i], ",");
    }
    append_text(b, "}\n");
}

static void append_console_line(struct buffer *b, enum log_level level, const char *file, int line, const char *message,
                                const struct log_field *fields, size_t count)
{
    append_time(b, log_now_us());
    buffer_printf(b, "\t%s\t", level_name(level));
    if (names_logger(fields, count)) {
        buffer_printf(b, "%s\t", fields[0].text);
        fields++;
        count--;
    }
    buffer_printf(b, "%s:%d\t", caller_path(file), line);
    escape_text(b, bytes_str(message), FIELD_BYTES);
    for (size_t i = 0; i < count; i++) {
        append_text(b, i == 0 ? "\t{" : ", ");
        append_json_string(b, bytes_str(fields[i].name));
        append_text(b, ": ");
        append_value(b, &fields[i], ", ");
    }
    append_text(b, count > 0 ? "}\n" : "\n");
}

static bool is_writable(int fd, int patience_ms)
{
    struct pollfd output = {.fd = fd, .events = POLLOUT};
    return poll(&output, 1, patience_ms) == 1 && (output.revents & POLLOUT) != 0;
}

static bool may_fill(int fd)
{
    struct stat info;
    return fstat(fd, &info) == 0 && (S_ISFIFO(info.st_mode) || S_ISSOCK(info.st_mode));
}

/* Writes only while poll reports space. A writable pipe or socket accepts PIPE_BUF bytes; a file accepts everything. */
static bool write_what_fits(int fd, const uint8_t *data, size_t len, int patience_ms)
{
    size_t chunk_bytes = may_fill(fd) ? PIPE_BUF : len;
    for (size_t at = 0; at < len; at += chunk_bytes) {
        if (!is_writable(fd, patience_ms) ||
            write_all(fd, bytes_of(data + at, len - at < chunk_bytes ? len - at : chunk_bytes)) != 0) {
            return false;
        }
    }
    return true;
}

void log_never_wait(void)
{
    atomic_store(&never_waits, true);
}

static void report_lost(void)
{
    uint_least64_t count = atomic_exchange(&lost_lines, 0);
    if (count > 0) {
        log_warn("dropped log lines because the log output was not being read", log_uint("count", count));
    }
}

void log_write(enum log_level level, const char *file, int line, const char *message, const struct log_field *fields,
               size_t count)
{
    log_receiver *receiver = atomic_load(&diverted_to);
    if (receiver != NULL) {
        receiver(level, message, fields, count);
        return;
    }
    struct buffer b = {0};
    int fd = atomic_load(&output_fd);
    if (atomic_load(&line_format) == LOG_JSON) {
        append_json_line(&b, level, file, line, message, fields, count);
    } else {
        append_console_line(&b, level, file, line, message, fields, count);
    }
    if (!atomic_load(&never_waits)) {
        write_all(fd, buffer_bytes(&b));
    } else if (write_what_fits(fd, b.data, b.len, level == LOG_FATAL ? LAST_LINE_MS : 0)) {
        report_lost();
    } else {
        atomic_fetch_add(&lost_lines, 1);
    }
    buffer_free(&b);
}

void log_at_end(void (*drain)(void))
{
    atomic_store(&at_end, drain);
}

void log_finish(void)
{
    void (*drain)(void) = atomic_load(&at_end);
    if (drain != NULL) {
        drain();
    }
}

void log_exit(void)
{
    log_finish();
    _Exit(1); /* skips atexit handlers and destructors, because other threads are still running */
}

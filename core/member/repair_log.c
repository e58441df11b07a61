/* Reads and writes the record of repairs. A line of the record looks like this:
 *
 *     2026-03-01T04:05:06Z wal finished member=8e9e05c52164694d took=12ms files=20260301T040506Z cause=TEXT crc=0123abcd
 */
#include "core/member/repair_log.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "base/text/rfc3339.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define READ_BYTES ((uint64_t)1 << 20) /* only the newest part of a longer record is read */
#define LINE_BYTES 640
#define CRC_BYTES (sizeof " crc=0123abcd" - 1)

static const char *const kind_names[REPAIR_KINDS] = {"wal", "database", "hash", "replace"};
static const char *const state_names[REPAIR_STATES] = {"needed", "begun", "finished", "declined"};

const char *repair_kind_name(enum repair_kind kind)
{
    return kind_names[kind];
}

const char *repair_state_name(enum repair_state state)
{
    return state_names[state];
}

int repair_log_error(int negative_errno)
{
    return negative_errno == 0 ? 0 : negative_errno == -ENOSPC || negative_errno == -EDQUOT ? ERR_DISK_FULL : ERR_IO;
}

/* The parent is synced even if the directory exists, because an earlier run may have ended before it did that. */
int repair_log_make_subdir(const struct wal_fs *fs, const char *parent, const char *name, char **path)
{
    *path = mem_printf("%s/%s", parent, name);
    int error = fs->make_dir(fs, *path);
    return error == 0 || error == -EEXIST ? fs->sync_dir(fs, parent) : error;
}

/* --- lines -------------------------------------------------------------------------------------------------------- */

static unsigned days_in_month(unsigned year, unsigned month)
{
    static const unsigned days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    return days[month - 1] + (month == 2 && year % 4 == 0 && (year % 100 != 0 || year % 400 == 0));
}

/* UTC. The separators of the date and of the time are "-" and ":", or empty for a file name. */
static void format_time(char out[32], int64_t wall_ms, const char *dash, const char *colon)
{
    const uint64_t seconds = wall_ms < 0 ? 0 : (uint64_t)wall_ms / 1000;
    const unsigned time = (unsigned)(seconds % 86400);
    uint64_t days = seconds / 86400;
    unsigned year = 1970, month = 1;
    while (days >= days_in_month(year, month) && year < 9999) {
        days -= days_in_month(year, month);
        year += month / 12;
        month = month % 12 + 1;
    }
    snprintf(out, 32, "%04u%.1s%02u%.1s%02uT%02u%.1s%02u%.1s%02uZ", year % 10000, dash, month % 13, dash,
             (unsigned)(days % 31) + 1, time / 3600, colon, time / 60 % 60, colon, time % 60);
}

static void format_line(struct buffer *out, const struct repair_record *record)
{
    char time[32];
    const size_t start = out->len;
    format_time(time, record->time_ms, "-", ":");
    buffer_printf(out, "%s %s %s member=%" PRIx64 " took=%" PRIu64 "ms files=%s cause=%s", time,
                  kind_names[record->kind], state_names[record->state], record->member_id, record->duration_ms,
                  record->dir, record->cause);
    buffer_printf(out, " crc=%08" PRIx32 "\n", crc32c(0, out->data + start, out->len - start));
}

/* The value of the next word, which must start with the prefix. NULL if it does not. */
static char *next_field(char **rest, const char *prefix)
{
    char *word = strsep(rest, " ");
    return word != NULL && *rest != NULL && strncmp(word, prefix, strlen(prefix)) == 0 ? word + strlen(prefix) : NULL;
}

static int find_name(const char *const *names, int count, const char *word)
{
    for (int i = 0; word != NULL && i < count; i++) {
        if (strcmp(names[i], word) == 0) {
            return i;
        }
    }
    return -1;
}

static bool parse_line(struct bytes line, struct repair_record *out)
{
    char text[LINE_BYTES], crc[CRC_BYTES + 1], *rest = text;
    if (line.len <= CRC_BYTES || line.len >= sizeof text) {
        return false;
    }
    const size_t len = line.len - CRC_BYTES;
    snprintf(crc, sizeof crc, " crc=%08" PRIx32, crc32c(0, line.data, len));
    if (memcmp(line.data + len, crc, CRC_BYTES) != 0) {
        return false;
    }
    memcpy(text, line.data, len);
    text[len] = '\0';
    const char *time = next_field(&rest, "");
    const int kind = find_name(kind_names, REPAIR_KINDS, next_field(&rest, ""));
    const int state = find_name(state_names, REPAIR_STATES, next_field(&rest, ""));
    const char *member = next_field(&rest, "member=");
    const char *took = next_field(&rest, "took=");
    const char *dir = next_field(&rest, "files=");
    int64_t seconds, nanoseconds;
    if (time == NULL || kind < 0 || state < 0 || member == NULL || took == NULL || dir == NULL ||
        dir[strspn(dir, "0123456789TZ")] != '\0' || strncmp(rest, "cause=", strlen("cause=")) != 0 ||
        rfc3339_parse(time, &seconds, &nanoseconds) == NULL) {
        return false;
    }
    *out =
        repair_record_of((enum repair_kind)kind, strtoull(member, NULL, 16), seconds * 1000, rest + strlen("cause="));
    out->state = (enum repair_state)state;
    out->duration_ms = strtoull(took, NULL, 10);
    snprintf(out->dir, sizeof out->dir, "%s", dir);
    return true;
}

struct repair_record repair_record_of(enum repair_kind kind, uint64_t member_id, int64_t wall_ms, const char *cause)
{
    struct repair_record record = {.time_ms = wall_ms, .kind = kind, .member_id = member_id};
    for (size_t i = 0; cause[i] != '\0' && i + 1 < sizeof record.cause; i++) {
        record.cause[i] = (char)(cause[i] >= ' ' && cause[i] <= '~' ? cause[i] : '?');
    }
    return record;
}

/* --- the record --------------------------------------------------------------------------------------------------- */

void repair_history_parse(struct bytes text, struct repair_history *out)
{
    *out = (struct repair_history){0};
    for (const uint8_t *end; text.len > 0 && (end = memchr(text.data, '\n', text.len)) != NULL;) {
        const size_t len = (size_t)(end - text.data);
        struct repair_record record;
        if (parse_line(bytes_of(text.data, len), &record)) {
            out->records = mem_realloc(out->records, (out->count + 1) * sizeof record);
            out->records[out->count++] = record;
        }
        text = bytes_skip(text, len + 1);
    }
}

void repair_history_free(struct repair_history *history)
{
    free(history->records);
    *history = (struct repair_history){0};
}

/* Reads block by block, so that an unreadable block costs only its own lines. */
static void read_text(struct wal_file *file, uint64_t size, struct buffer *text)
{
    for (uint64_t at = size > READ_BYTES ? size - READ_BYTES : 0; at < size; at += WAL_FS_BLOCK) {
        size_t got = 0;
        if (file->fs->read(file, buffer_reserve(text, WAL_FS_BLOCK), WAL_FS_BLOCK, at, &got) == 0) {
            text->len += got;
        }
    }
}

void repair_log_read(const struct repair_log *log, struct repair_history *out)
{
    struct buffer text = {0};
    if (log->fs != NULL) {
        char *path = mem_printf("%s/damaged/repairs.log", log->data_dir);
        struct wal_file *file;
        uint64_t size;
        if (log->fs->open(log->fs, path, 0, &file) == 0) {
            if (log->fs->size(file, &size) == 0) {
                read_text(file, size, &text);
            }
            log->fs->close(file);
        }
        free(path);
    }
    repair_history_parse(buffer_bytes(&text), out);
    buffer_free(&text);
}

const struct repair_record *repair_history_unfinished(const struct repair_history *history, enum repair_kind kind)
{
    for (size_t i = history->count; i-- > 0;) {
        const struct repair_record *record = &history->records[i];
        if (record->kind == kind && (record->state == REPAIR_BEGUN || record->state == REPAIR_FINISHED)) {
            return record->state == REPAIR_BEGUN ? record : NULL;
        }
    }
    return NULL;
}

static bool repeats_last_line(const struct repair_log *log, const struct repair_record *record)
{
    struct repair_history history;
    repair_log_read(log, &history);
    const struct repair_record *last = history.count == 0 ? NULL : &history.records[history.count - 1];
    bool same = last != NULL && last->kind == record->kind && last->state == record->state &&
                strcmp(last->cause, record->cause) == 0;
    repair_history_free(&history);
    return same;
}

static int append_line(struct wal_file *file, const struct repair_record *record)
{
    const struct wal_fs *fs = file->fs;
    uint64_t size;
    int error = fs->size(file, &size);
    if (error != 0) {
        return error;
    }
    struct buffer line = {0};
    char last = 0;
    size_t got;
    if (size > 0 && (fs->read(file, &last, 1, size - 1, &got) != 0 || last != '\n')) {
        buffer_append(&line, "\n", 1); /* a torn line must not spoil this one */
    }
    format_line(&line, record);
    error = fs->write(file, &(struct iovec){.iov_base = line.data, .iov_len = line.len}, 1, size);
    buffer_free(&line);
    return error != 0 ? error : fs->sync(file);
}

int repair_log_append(const struct repair_log *log, const struct repair_record *record)
{
    const struct wal_fs *fs = log->fs;
    const bool may_repeat = record->state == REPAIR_NEEDED || record->state == REPAIR_DECLINED;
    if (fs == NULL || (may_repeat && repeats_last_line(log, record))) {
        return 0;
    }
    char *dir;
    struct wal_file *file;
    int error = repair_log_make_subdir(fs, log->data_dir, "damaged", &dir);
    char *path = mem_printf("%s/repairs.log", dir);
    error = error != 0 ? error : fs->open(fs, path, WAL_FS_WRITE | WAL_FS_CREATE, &file);
    if (error == 0) {
        error = append_line(file, record);
        fs->close(file);
    }
    error = error != 0 ? error : fs->sync_dir(fs, dir);
    free(path);
    free(dir);
    return repair_log_error(error);
}

bool repair_is_planned(const struct repair_record *record)
{
    return record->kind == REPAIR_REPLACE &&
           (strcmp(record->cause, REPAIR_CAUSE_PLANNED) == 0 || strcmp(record->cause, REPAIR_CAUSE_MOVED) == 0 ||
            strcmp(record->cause, REPAIR_CAUSE_RESTORED) == 0);
}

bool repair_log_allows(const struct repair_log *log, enum repair_kind kind, int64_t wall_ms)
{
    struct repair_history history;
    size_t recent = 0;
    repair_log_read(log, &history);
    for (size_t i = 0; i < history.count; i++) {
        /* Lines from the near future count too, so that a clock that steps back does not lift the limit. */
        const struct repair_record *record = &history.records[i];
        recent += record->state == REPAIR_BEGUN && !repair_is_planned(record) &&
                  llabs(wall_ms - record->time_ms) < REPAIR_WINDOW_MS;
    }
    bool allowed = recent < REPAIR_LIMIT || repair_history_unfinished(&history, kind) != NULL;
    repair_history_free(&history);
    return allowed;
}

static bool dir_is_taken(const struct repair_history *history, const char *dir)
{
    for (size_t i = 0; i < history->count; i++) {
        if (strcmp(history->records[i].dir, dir) == 0) {
            return true;
        }
    }
    return false;
}

int repair_log_begin(const struct repair_log *log, struct repair_record *record)
{
    struct repair_history history;
    repair_log_read(log, &history);
    const struct repair_record *unfinished = repair_history_unfinished(&history, record->kind);
    int error = 0;
    if (unfinished != NULL) {
        *record = *unfinished;
    } else {
        int64_t name_ms = record->time_ms;
        do {
            format_time(record->dir, name_ms, "", "");
            name_ms += 1000;
        } while (dir_is_taken(&history, record->dir));
        record->state = REPAIR_BEGUN;
        error = repair_log_append(log, record);
    }
    repair_history_free(&history);
    return error;
}

int repair_log_finish(const struct repair_log *log, struct repair_record *record, int64_t wall_ms)
{
    CHECK(record->state == REPAIR_BEGUN);
    record->state = REPAIR_FINISHED;
    record->duration_ms = wall_ms > record->time_ms ? (uint64_t)(wall_ms - record->time_ms) : 0;
    record->time_ms = wall_ms;
    return repair_log_append(log, record);
}

/* --- damaged files ------------------------------------------------------------------------------------------------ */

int repair_log_make_dir(const struct repair_log *log, const struct repair_record *record, bool for_wal, char **path)
{
    CHECK(record->state == REPAIR_BEGUN, "a repair must be recorded before it sets files aside");
    char *damaged;
    int error = repair_log_make_subdir(log->fs, for_wal && log->wal_dir != NULL ? log->wal_dir : log->data_dir,
                                       "damaged", &damaged);
    int inner = repair_log_make_subdir(log->fs, damaged, record->dir, path);
    free(damaged);
    return repair_log_error(error != 0 ? error : inner);
}

/* 0, -ENOENT or another error. */
static int probe(const struct wal_fs *fs, const char *path)
{
    struct wal_file *file;
    int error = fs->open(fs, path, 0, &file);
    if (error == 0) {
        fs->close(file);
    }
    return error;
}

int repair_log_set_aside(const struct repair_log *log, const char *from_dir, const char *name, const char *to_dir)
{
    const struct wal_fs *fs = log->fs;
    char *from = mem_printf("%s/%s", from_dir, name), *to = mem_printf("%s/%s", to_dir, name);
    int error;
    for (unsigned copy = 1; (error = probe(fs, to)) == 0; copy++) {
        free(to);
        to = mem_printf("%s/%s.%u", to_dir, name, copy);
    }
    error = error == -ENOENT ? fs->rename(fs, from, to) : error;
    error = error != 0 ? error : fs->sync_dir(fs, to_dir);
    error = error != 0 && error != -ENOENT ? error : fs->sync_dir(fs, from_dir);
    free(from);
    free(to);
    return error == -ENOENT ? 0 : repair_log_error(error);
}

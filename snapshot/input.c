/* Detects the format of a snapshot or database file and reads its records. */
#include "snapshot/input.h"

#include "base/check.h"
#include "base/error.h"
#include "base/text/redact.h"
#include "kv/backend/lmdb/lmdb_file.h"
#include "kv/recovery/backend_meta.h"
#include "snapshot/fetch.h"
#include "snapshot/s3/object_url.h"
#include "snapshot/stream/wrapping.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

struct snapshot_input {
    char *path;
    char *name; /* for messages: the path without a URL's secrets */
    enum snapshot_input_kind kind;
    struct snapshot_file file;
    struct snapshot_source *source; /* the file, the caller's source, or the decoded content of either */
    struct snapshot_wrapping wrapping;
    struct snapshot_reader *reader; /* for a bbolt file; NULL for LMDB, which uses `backend` below */

    struct backend *backend;
    struct backend_read *view;
    unsigned table; /* position in snapshot_tables */
    bool bucket_visited;
    struct buffer cursor; /* the key at which the next slice resumes */
    uint64_t rows_done, rows_all;
    uint64_t member_id;

    int error_number;
    char reason[1024];
};

/* The state of one slice of a table scan. */
struct scan {
    struct snapshot_input *input;
    struct snapshot_visitor *visitor;
    size_t *rows; /* records left in this slice */
    bool stopped;
    int error; /* the visitor's result */
};

static int fail(struct snapshot_input *input, int error, const char *what)
{
    snprintf(input->reason, sizeof input->reason, "%s: %s", input->name, what);
    return error;
}

/* --- opening ------------------------------------------------------------------------------------------------------ */

static bool has_lmdb_meta(struct snapshot_source *source, uint64_t offset)
{
    uint8_t page[LMDB_FILE_META_BEGIN];
    int ignored;
    return source->size >= offset + sizeof page && source->read(source, offset, page, sizeof page, &ignored) == 0 &&
           lmdb_file_is_meta(page);
}

bool snapshot_input_is_lmdb(struct snapshot_source *source)
{
    bool found = has_lmdb_meta(source, 0);
    for (uint64_t page = LMDB_FILE_PAGE_LEAST; !found && page <= LMDB_FILE_PAGE_MOST; page *= 2) {
        found = has_lmdb_meta(source, page);
    }
    return found;
}

bool snapshot_input_file_is_lmdb(const char *path)
{
    struct snapshot_file file;
    uint8_t start[PAGE_META_END];
    struct page_meta meta;
    int failed;
    /* A value in a bbolt file can look like LMDB's second meta page, so bbolt is ruled out first. */
    bool found = snapshot_file_open(&file, path) == 0 &&
                 file.source.read(&file.source, 0, start, sizeof start, &failed) == 0 &&
                 page_meta_get(start, &meta) != NULL && snapshot_input_is_lmdb(&file.source);
    snapshot_file_close(&file);
    return found;
}

static int open_backend(struct snapshot_input *input)
{
    const struct backend_lmdb_config config = {.path = input->path, .read_only = true};
    char *reason = NULL;
    int error = backend_open_lmdb(&config, &input->backend, &reason);
    error = error != 0 ? error : backend_read_begin(input->backend, &input->view);
    if (error != 0) {
        snprintf(input->reason, sizeof input->reason, "%s", reason != NULL ? reason : error_text(error));
    }
    free(reason);
    input->member_id = error == 0 ? backend_get_number(input->view, BACKEND_KEDGE, MARK_MEMBER_ID) : 0;
    for (unsigned k = 0; k < SNAPSHOT_TABLES && error == 0; k++) {
        input->rows_all += backend_count(input->view, snapshot_tables[k]);
    }
    return error;
}

static int fetch(struct snapshot_input *input)
{
    char *reason;
    int error = snapshot_fetch(&input->file, input->path, &reason);
    snprintf(input->reason, sizeof input->reason, "%s", reason == NULL ? "" : reason);
    free(reason);
    input->source = &input->file.source;
    if (error == 0 && snapshot_input_is_lmdb(input->source)) {
        return fail(input, ERR_INVALID, "a kedge database can only be opened as a local file: download it first");
    }
    return error;
}

static int open_file(struct snapshot_input *input)
{
    if (object_url_is_remote(input->path)) {
        return fetch(input);
    }
    struct stat info;
    if (stat(input->path, &info) == 0 && (S_ISFIFO(info.st_mode) || S_ISSOCK(info.st_mode))) {
        return fail(input, ERR_INVALID, "a snapshot cannot be read from a pipe: save it to a file first");
    }
    int failed = -snapshot_file_open(&input->file, input->path);
    input->error_number = failed;
    input->source = &input->file.source;
    return failed == 0 ? 0 : fail(input, failed == ENOENT ? ERR_ABSENT : ERR_IO, strerror(failed));
}

static int unwrap(struct snapshot_input *input, const struct age_keys *keys)
{
    int error = snapshot_wrapping_open(&input->wrapping, input->source, keys);
    input->source = input->wrapping.inside;
    return error == 0 ? 0 : fail(input, error, input->wrapping.reason);
}

static int refuse_archive(struct snapshot_input *input)
{
    static const struct {
        uint64_t offset;
        const char *magic, *message;
    } formats[] = {
        {0, "\x1f\x8b", "the file is compressed with gzip: decompress it first (gzip -d)"},
        {0, "BZh", "the file is compressed with bzip2: decompress it first (bzip2 -d)"},
        {0, "\3757zXZ", "the file is compressed with xz: decompress it first (xz -d)"},
        {0, "\x04\x22\x4d\x18", "the file is compressed with lz4: decompress it first (lz4 -d)"},
        {0, "PK\3\4", "the file is a zip archive: extract the snapshot first (unzip)"},
        {257, "ustar", "the file is a tar archive: extract the snapshot first (tar -xf)"},
    };
    struct snapshot_source *source = input->source;
    for (size_t i = 0; i < sizeof formats / sizeof formats[0]; i++) {
        const size_t len = strlen(formats[i].magic);
        uint8_t found[8];
        int ignored; /* a read error here will recur, and be reported, later */
        if (source->size >= formats[i].offset + len &&
            source->read(source, formats[i].offset, found, len, &ignored) == 0 &&
            memcmp(found, formats[i].magic, len) == 0) {
            return fail(input, ERR_CORRUPT_DATA, formats[i].message);
        }
    }
    return 0;
}

int snapshot_input_open(const char *path, struct snapshot_source *source, const struct age_keys *keys, bool verify,
                        struct snapshot_input **out)
{
    enum { SECTOR = 512, CHECKSUM = 32 };
    struct snapshot_input *input = mem_zalloc(sizeof *input);
    *out = input;
    struct arena arena = {0};
    input->path = mem_strdup(path);
    input->name = mem_strdup(redact_url(&arena, path));
    arena_free(&arena);
    input->file.fd = -1;
    input->source = source;
    int error = source == NULL ? open_file(input) : 0;
    if (error != 0) {
        return error;
    }
    if (source == NULL && snapshot_input_is_lmdb(input->source)) {
        input->kind = SNAPSHOT_INPUT_LMDB;
        return open_backend(input);
    }
    error = unwrap(input, keys);
    error = error != 0 || source != NULL ? error : refuse_archive(input);
    if (error != 0) {
        return error;
    }
    input->kind = input->source->size % SECTOR == CHECKSUM ? SNAPSHOT_INPUT_BACKUP : SNAPSHOT_INPUT_BBOLT;
    input->reader = snapshot_reader_new(input->source, verify);
    if (source == NULL) {
        snapshot_reader_verify_in_parallel(input->reader, input->source == &input->file.source);
    }
    return 0;
}

void snapshot_input_unlock(struct snapshot_input *input)
{
    if (input->view != NULL) {
        backend_read_end(input->view);
    }
    backend_close(input->backend);
    input->view = NULL;
    input->backend = NULL;
}

void snapshot_input_close(struct snapshot_input *input)
{
    if (input == NULL) {
        return;
    }
    snapshot_reader_free(input->reader);
    snapshot_wrapping_close(&input->wrapping);
    snapshot_input_unlock(input);
    snapshot_file_close(&input->file);
    buffer_free(&input->cursor);
    free(input->path);
    free(input->name);
    free(input);
}

/* --- reading an LMDB database ------------------------------------------------------------------------------------- */

static bool visit(void *arg, struct bytes key, struct bytes value)
{
    struct scan *s = arg;
    if (*s->rows == 0) {
        s->input->cursor.len = 0;
        buffer_append(&s->input->cursor, key.data, key.len);
        s->stopped = true;
        return false;
    }
    --*s->rows;
    s->input->rows_done++;
    s->error = s->visitor->row(s->visitor, key, value);
    return s->error == 0;
}

/* Visits the rest of the current table, or as much as fits into this slice. */
static int table_slice(struct snapshot_input *input, struct snapshot_visitor *visitor, size_t *rows)
{
    enum backend_table table = snapshot_tables[input->table];
    struct scan s = {.input = input, .visitor = visitor, .rows = rows};
    struct buffer from = input->cursor;
    int error = 0;
    if (!input->bucket_visited) {
        error = visitor->bucket(visitor, bytes_str(backend_table_name(table)));
        input->bucket_visited = true;
    }
    input->cursor = (struct buffer){0};
    error = error != 0 ? error : backend_scan(input->view, table, buffer_bytes(&from), visit, &s);
    buffer_free(&from);
    if (error != 0 && s.error == 0) {
        char *fault = backend_fault(input->backend);
        fail(input, error, fault != NULL ? fault : error_text(error));
        free(fault);
    }
    error = s.error != 0 ? s.error : error;
    return error != 0 ? error : s.stopped ? SNAPSHOT_MORE : SNAPSHOT_DONE;
}

static int backend_step(struct snapshot_input *input, struct snapshot_visitor *visitor, size_t rows)
{
    while (input->table < SNAPSHOT_TABLES) {
        int progress = table_slice(input, visitor, &rows);
        if (progress != SNAPSHOT_DONE) {
            return progress;
        }
        input->table++;
        input->bucket_visited = false;
    }
    return SNAPSHOT_DONE;
}

int snapshot_input_step(struct snapshot_input *input, struct snapshot_visitor *visitor, size_t rows)
{
    if (input->reader == NULL) {
        return backend_step(input, visitor, rows);
    }
    int result = snapshot_reader_step(input->reader, visitor, rows);
    const char *reason = snapshot_reader_reason(input->reader),
               *damage = snapshot_wrapping_corruption(&input->wrapping);
    if (result == ERR_IO && damage != NULL) {
        result = fail(input, ERR_CORRUPT_DATA, damage);
    } else if (result < 0 && reason[0] != '\0') {
        fail(input, result, reason);
    }
    return result;
}

void snapshot_input_map(struct snapshot_input *input)
{
    if (input->source == &input->file.source && input->reader != NULL) {
        snapshot_file_map(&input->file, input->name);
    }
}

/* --- getters ------------------------------------------------------------------------------------------------------ */

const char *snapshot_input_name(const struct snapshot_input *input)
{
    return input->name;
}

const char *snapshot_input_reason(const struct snapshot_input *input)
{
    return input->reason;
}

int snapshot_input_errno(const struct snapshot_input *input)
{
    return input->error_number;
}

const char *snapshot_input_checksum_mismatch(const struct snapshot_input *input)
{
    return input->reader == NULL ? NULL : snapshot_reader_checksum_mismatch(input->reader);
}

bool snapshot_input_is_no_database(const struct snapshot_input *input)
{
    return input->reader != NULL && snapshot_reader_is_no_database(input->reader);
}

enum snapshot_input_kind snapshot_input_kind(const struct snapshot_input *input)
{
    return input->kind;
}

uint64_t snapshot_input_member_id(const struct snapshot_input *input)
{
    return input->member_id;
}

uint64_t snapshot_input_bytes(const struct snapshot_input *input)
{
    return input->reader != NULL ? snapshot_reader_bytes(input->reader) : backend_stats(input->backend).size_bytes;
}

void snapshot_input_progress(const struct snapshot_input *input, uint64_t *done, uint64_t *all)
{
    *all = input->source == NULL ? 0 : input->source->size;
    if (input->reader != NULL) {
        *done = snapshot_reader_progress(input->reader);
    } else {
        *done =
            input->rows_all == 0 ? 0 : (uint64_t)((double)*all * (double)input->rows_done / (double)input->rows_all);
    }
}

const char *snapshot_input_kind_text(enum snapshot_input_kind kind)
{
    static const char *const texts[] = {"a snapshot file", "a bbolt database", "a kedge database"};
    return texts[kind];
}

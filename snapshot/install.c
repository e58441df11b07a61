/* Converts a bbolt snapshot into a new backend database. */
#include "snapshot/install.h"

#include "base/error.h"
#include "snapshot/bbolt/reader.h"
#include "snapshot/bbolt/stream_check.h"
#include "snapshot/build.h"
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

struct snapshot_install {
    struct snapshot_visitor visitor; /* must be the first field */
    struct snapshot_install_config config;
    struct snapshot_file file;
    struct snapshot_source *source; /* reads `file`, or is config.source */
    struct snapshot_reader *reader;
    struct stream_check *stream; /* takes the place of the reader if the snapshot is fed */
    bool arrived;                /* the stream is complete and valid */
    struct snapshot_build *build;
    int build_error;
    char reason[1024];
};

__attribute__((format(printf, 3, 4))) static int fail(struct snapshot_install *i, int error, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(i->reason, sizeof i->reason, format, args);
    va_end(args);
    return error;
}

static int visit_bucket(struct snapshot_visitor *visitor, struct bytes name)
{
    return snapshot_build_bucket(((struct snapshot_install *)visitor)->build, name);
}

static int visit_row(struct snapshot_visitor *visitor, struct bytes key, struct bytes value)
{
    struct snapshot_install *i = (struct snapshot_install *)visitor;
    i->build_error = snapshot_build_row(i->build, key, value);
    return i->build_error;
}

static int begin(struct snapshot_install *i)
{
    struct snapshot_source *source = i->config.source;
    if (source == NULL) {
        int failed = -snapshot_file_open(&i->file, i->config.snapshot);
        if (failed != 0) {
            return fail(i, failed == ENOENT ? ERR_ABSENT : ERR_IO, "%s: %s", i->config.snapshot, strerror(failed));
        }
        source = &i->file.source;
    }
    i->source = source;
    i->reader = snapshot_reader_new(source, i->config.verify);
    if (i->config.threaded) {
        snapshot_reader_verify_in_parallel(i->reader, false);
    }
    return snapshot_build_begin(i->build);
}

static int finish(struct snapshot_install *i)
{
    int error = 0;
    for (size_t k = 0; k < i->config.row_count && error == 0; k++) {
        error = snapshot_build_add(i->build, &i->config.rows[k]);
    }
    return error != 0 ? error : snapshot_build_end(i->build, i->config.index, i->config.term);
}

struct snapshot_install *snapshot_install_new(const struct snapshot_install_config *config)
{
    struct snapshot_install *i = mem_zalloc(sizeof *i);
    i->visitor = (struct snapshot_visitor){.bucket = visit_bucket, .row = visit_row};
    i->config = *config;
    i->file.fd = -1;
    const struct snapshot_build_config build = {
        .snapshot = config->snapshot, .backend = config->backend, .into = config->into, .threaded = config->threaded};
    i->build = snapshot_build_new(&build);
    return i;
}

int snapshot_install_step(struct snapshot_install *i, size_t rows)
{
    int result = i->reader == NULL ? begin(i) : 0;
    if (result == 0) {
        result = snapshot_reader_step(i->reader, &i->visitor, rows);
        const char *reason = snapshot_reader_reason(i->reader);
        if (result < 0 && reason[0] != '\0') {
            fail(i, result, "%s: %s", i->config.snapshot, reason);
        }
    }
    return result == SNAPSHOT_DONE ? finish(i) : result;
}

int snapshot_install_feed(struct snapshot_install *i, struct bytes data)
{
    if (i->stream == NULL) {
        i->stream = stream_check_new();
        stream_check_visit(i->stream, &i->visitor);
        int error = snapshot_build_begin(i->build);
        if (error != 0) {
            return error;
        }
    }
    const enum stream_check_state state = stream_check_feed(i->stream, data);
    i->arrived = state == STREAM_CHECK_VALID;
    if (state == STREAM_CHECK_UNKNOWN && i->build_error == 0) {
        return fail(i, ERR_CORRUPT_DATA, "%s: offset %" PRIu64 ": invalid page", i->config.snapshot,
                    stream_check_offset(i->stream));
    }
    return i->build_error;
}

int snapshot_install_end(struct snapshot_install *i)
{
    return i->arrived ? finish(i) : fail(i, ERR_CORRUPT_DATA, "%s: the snapshot is incomplete", i->config.snapshot);
}

const char *snapshot_install_reason(const struct snapshot_install *i)
{
    return i->reason[0] != '\0' ? i->reason : snapshot_build_reason(i->build);
}

void snapshot_install_progress(const struct snapshot_install *i, uint64_t *done, uint64_t *all)
{
    *done = i->reader == NULL ? 0 : snapshot_reader_progress(i->reader);
    *all = i->source == NULL ? 0 : i->source->size;
}

void snapshot_install_free(struct snapshot_install *i)
{
    if (i == NULL) {
        return;
    }
    snapshot_build_free(i->build);
    stream_check_free(i->stream);
    snapshot_reader_free(i->reader);
    snapshot_file_close(&i->file);
    free(i);
}

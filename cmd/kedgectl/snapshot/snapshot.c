/* The snapshot save command. It downloads a snapshot of one member, verifies the checksum that the server sends
 * last, and checks every page as a restore would. Only then does the file (save_file.h) or S3 object
 * (save_bucket.h) get its final name, so that name always refers to a complete snapshot. Standard output, pipes and
 * devices receive a stream, and only its checksum is verified. */
#include "base/log.h"
#include "base/os/clock.h"
#include "base/text/human.h"
#include "cmd/common/output/progress.h"
#include "cmd/common/session.h"
#include "cmd/kedgectl/snapshot/freeze.h"
#include "cmd/kedgectl/snapshot/save_bucket.h"
#include "cmd/kedgectl/snapshot/save_file.h"
#include "cmd/kedgectl/snapshot/snapshot_source.h"
#include "cmd/kedgectl/snapshot/verbs.h"
#include "snapshot/bbolt/reader.h"
#include "snapshot/bbolt/stream_check.h"
#include "snapshot/s3/object_url.h"
#include <openssl/evp.h>
#include <stdio.h>
#include <unistd.h>

enum { CHECKSUM = 32, WRITE_BYTES = 1 << 20, CHECK_ROWS = 20000 };

struct save {
    struct session *session;
    struct arena *arena;
    const char *path; /* as it was given */
    bool to_bucket;   /* selects `bucket` or `file` */
    struct save_file file;
    struct save_bucket bucket;
    struct stream_check *check; /* NULL unless the destination is a regular file */
    enum stream_check_state checked;
    struct progress progress;
    EVP_MD_CTX *digest; /* of all but the last CHECKSUM bytes */
    /* What was received and is not written yet. Its last CHECKSUM bytes may be the checksum. */
    struct buffer waiting;
    size_t digested;     /* bytes of `waiting` already hashed */
    uint64_t bytes, all; /* received; expected (0 = unknown) */
    char version[32];
    const char *error; /* NULL = none */
    bool opened, done;
};

/* --- receiving ---------------------------------------------------------------------------------------------------- */

static const char *write_file(struct save *s, struct bytes data)
{
    const char *error = save_file_write(&s->file, data);
    if (error == NULL && s->check != NULL) {
        s->checked = stream_check_feed(s->check, data);
        if (s->checked == STREAM_CHECK_UNKNOWN) { /* the file will be read back, which is faster from the page cache */
            error = save_file_direct_end(&s->file);
        }
    }
    return error;
}

static void write_out(struct save *s, size_t len)
{
    if (s->error == NULL) {
        struct bytes data = bytes_of(s->waiting.data, len);
        s->error = s->to_bucket ? save_bucket_write(&s->bucket, data) : write_file(s, data);
    }
    buffer_consume(&s->waiting, len);
    s->digested -= len;
}

/* Direct writes have a buffer of their own, so only the last CHECKSUM bytes of a blob need to wait. Returns those. */
static struct bytes write_through(struct save *s, struct bytes blob)
{
    struct bytes sure = bytes_of(blob.data, blob.len - CHECKSUM);
    if (s->waiting.len > 0) {
        EVP_DigestUpdate(s->digest, s->waiting.data + s->digested, s->waiting.len - s->digested);
        s->digested = s->waiting.len;
        write_out(s, s->waiting.len);
    }
    EVP_DigestUpdate(s->digest, sure.data, sure.len);
    s->error = s->error != NULL ? s->error : write_file(s, sure);
    return bytes_skip(blob, sure.len);
}

static void take_blob(struct save *s, struct bytes blob)
{
    s->bytes += blob.len;
    if (s->file.direct != NULL && blob.len > CHECKSUM) {
        blob = write_through(s, blob);
    }
    buffer_append(&s->waiting, blob.data, blob.len);
    if (s->waiting.len > CHECKSUM) {
        size_t sure = s->waiting.len - CHECKSUM;
        EVP_DigestUpdate(s->digest, s->waiting.data + s->digested, sure - s->digested);
        s->digested = sure;
        if (sure >= WRITE_BYTES) {
            write_out(s, sure);
        }
    }
}

/* Parses a SnapshotResponse by hand, because unpacking it would copy each blob again. */
static bool take_fields(struct save *s, struct bytes message)
{
    enum { VARINT = 0, LENGTH = 2, REMAINING = 2, BLOB = 3, VERSION = 4 };
    uint64_t remaining = 0;
    while (message.len > 0) {
        uint64_t tag, n;
        size_t used = varint_get(message, &tag);
        message = bytes_skip(message, used);
        size_t more = used == 0 ? 0 : varint_get(message, &n);
        if (more == 0 || ((tag & 7) != VARINT && (tag & 7) != LENGTH)) {
            return false;
        }
        message = bytes_skip(message, more);
        if ((tag & 7) == VARINT) {
            remaining = tag >> 3 == REMAINING ? n : remaining;
            continue;
        }
        if (n > message.len) {
            return false;
        }
        if (tag >> 3 == BLOB) {
            take_blob(s, bytes_of(message.data, (size_t)n));
        } else if (tag >> 3 == VERSION) {
            snprintf(s->version, sizeof s->version, "%.*s", (int)n, (const char *)message.data);
        }
        message = bytes_skip(message, (size_t)n);
    }
    if (remaining > 0) {
        s->all = s->bytes + remaining + CHECKSUM;
    }
    return true;
}

static void on_headers(struct client_call *call)
{
    struct save *s = client_call_state(call);
    s->opened = true;
    log_info("opened snapshot stream; downloading", log_str("logger", "client"));
    log_info("fetching snapshot", log_str("endpoint", s->session->endpoints[0]));
}

static void on_message(struct client_call *call, struct bytes message)
{
    struct save *s = client_call_state(call);
    if (!take_fields(s, message) && s->error == NULL) {
        s->error = "the server sent an invalid snapshot response";
    }
    if (s->error != NULL) {
        client_cancel(call);
    }
}

static void on_end(struct client_call *call, enum grpc_code code, const char *text)
{
    struct save *s = client_call_state(call);
    s->done = true;
    if (code != GRPC_OK && !s->opened) { /* log the cause of "context deadline exceeded" */
        log_error("streamer failed to create ClientStream", log_str("logger", "client"),
                  log_str("error", session_status(s->arena, code, text)));
    }
    if (code != GRPC_OK && s->error == NULL) {
        bool late = code == GRPC_DEADLINE_EXCEEDED && cli_given(s->session->call, "command-timeout");
        s->error = late ? SESSION_TIMED_OUT : session_status(s->arena, code, text);
    }
}

static void fetch(struct save *s)
{
    enum { DRAW_MS = 100 };
    static const struct client_handler handler = {.on_headers = on_headers, .on_message = on_message, .on_end = on_end};
    const struct session *session = s->session;
    const struct client_call_options options = {.state = s, .timeout_ms = session_long_timeout_ms(session)};
    struct client_call *call = client_open(session->client, MAINTENANCE_SNAPSHOT, &handler, &options);
    client_send(call, bytes_of("", 0));
    client_half_close(call);
    while (!s->done) {
        loop_step(client_loop(session->client), progress_is_shown(&s->progress) ? DRAW_MS : -1);
        progress_set(&s->progress, s->bytes, s->all);
    }
    progress_clear(&s->progress);
}

/* --- verification ------------------------------------------------------------------------------------------------- */

static void check_checksum(struct save *s)
{
    uint8_t is[EVP_MAX_MD_SIZE];
    EVP_DigestFinal_ex(s->digest, is, NULL);
    if (s->bytes % 512 != CHECKSUM || s->waiting.len < CHECKSUM) {
        s->error = arena_printf(s->arena, "sha256 checksum not found [bytes: %llu]", (unsigned long long)s->bytes);
    } else if (memcmp(is, s->waiting.data + s->waiting.len - CHECKSUM, CHECKSUM) != 0) {
        s->error = "the snapshot's sha256 checksum is wrong: it was corrupted in transit";
    }
}

static int pass_bucket(struct snapshot_visitor *visitor, struct bytes name)
{
    (void)visitor, (void)name;
    return 0;
}

static int pass_row(struct snapshot_visitor *visitor, struct bytes key, struct bytes value)
{
    (void)visitor, (void)key, (void)value;
    return 0;
}

/* Verifies every page and record, as stored in the file. */
static void check_pages(struct save *s, struct snapshot_source *source)
{
    struct snapshot_visitor visitor = {.bucket = pass_bucket, .row = pass_row};
    struct snapshot_reader *reader = snapshot_reader_new(source, false);
    int progress;
    while ((progress = snapshot_reader_step(reader, &visitor, CHECK_ROWS)) == SNAPSHOT_MORE) {
    }
    if (progress != SNAPSHOT_DONE) {
        s->error = arena_printf(s->arena,
                                "the snapshot from the server cannot be restored: %s (to save it anyway, pass - as the "
                                "file name and redirect standard output)",
                                snapshot_reader_reason(reader));
    }
    snapshot_reader_free(reader);
}

static void check_file(struct save *s)
{
    struct snapshot_file file;
    save_file_sync_begin(&s->file); /* sync in the background during the verification */
    s->error = save_file_read(&s->file, &file);
    if (s->error != NULL) {
        return;
    }
    check_pages(s, &file.source);
    snapshot_file_close(&file);
}

static void check_object(struct save *s)
{
    struct snapshot_source *source;
    s->error = save_bucket_read(&s->bucket, &source);
    if (s->error == NULL) {
        check_pages(s, source);
        save_bucket_read_end(&s->bucket, source);
    }
}

static void end(struct save *s)
{
    if (s->to_bucket && s->error == NULL) {
        s->error = save_bucket_commit(&s->bucket);
    } else if (s->to_bucket) {
        save_bucket_discard(&s->bucket);
    } else if (s->error == NULL) {
        s->error = save_file_commit(&s->file);
    } else {
        save_file_discard(&s->file);
    }
}

static void finish(struct save *s)
{
    if (s->error == NULL) {
        log_info("completed snapshot read; closing", log_str("logger", "client"));
        check_checksum(s);
    }
    if (s->error == NULL) {
        write_out(s, s->waiting.len);
    }
    if (s->error == NULL) {
        s->error = save_file_direct_end(&s->file);
    }
    if (s->error == NULL && s->to_bucket) {
        check_object(s);
    } else if (s->error == NULL && s->file.part != NULL && s->checked != STREAM_CHECK_VALID) {
        check_file(s);
    }
    end(s);
}

/* --- the command -------------------------------------------------------------------------------------------------- */

const char snapshot_save_about[] = "The snapshot is written to FILE.part, checked against the server's checksum,\n"
                                   "validated page by page and synced to disk. Only then is it renamed to FILE,\n"
                                   "replacing any existing file. Only the owner can read the file.\n"
                                   "\n"
                                   "If the save fails or is interrupted (an error, a full disk, SIGINT, SIGTERM),\n"
                                   "FILE.part is removed. After SIGKILL or a crash it remains, and the next save to\n"
                                   "FILE overwrites it. A second, concurrent save to FILE is rejected.\n"
                                   "\n"
                                   "If FILE is a symbolic link, the link is kept and its target is replaced.\n"
                                   "Standard output (-, /dev/stdout), named pipes and devices receive the snapshot\n"
                                   "as a stream. For these, only the checksum is verified, and the output is a valid\n"
                                   "snapshot only if the command succeeds.\n"
                                   "\n"
                                   "s3://BUCKET/PREFIX/FILE uploads the snapshot to object storage. The object is\n"
                                   "read back, and removed if verification fails. The region and credentials come\n"
                                   "from the environment.\n"
                                   "\n"
                                   "A snapshot comes from one member. With several --endpoints, kedgectl picks an\n"
                                   "up-to-date member, preferably not the leader, and logs its choice to standard\n"
                                   "error. There is no timeout unless you set --command-timeout.\n"
                                   "\n"
                                   "--freeze is for a move to another cluster. It first raises a CORRUPT alarm that\n"
                                   "names no member. etcd and kedge then serve reads, but refuse changes to keys and\n"
                                   "leases, also after a restart, so the snapshot has every acknowledged write.\n"
                                   "Users and roles can still change. Health checks fail. `kedgectl alarm disarm`\n"
                                   "ends the freeze. A kedge cluster that is restored from the snapshot clears the\n"
                                   "alarm itself; an etcd cluster needs that command.";

const struct cli_flag snapshot_save_flags[] = {
    {"freeze", 0, CLI_BOOL, "false", NULL, false, "first make the cluster refuse writes, until `alarm disarm`"},
    {0},
};

static struct progress *progress_now;

static void last_words(void)
{
    progress_clear(progress_now);
}

static void report_saved(const struct save *s, uint64_t took_ns)
{
    log_info("fetched snapshot", log_str("endpoint", s->session->endpoints[0]),
             log_str("size", human_bytes(s->arena, s->bytes)), log_duration("took", took_ns),
             log_str("etcd-version", s->version));
    log_info("saved", log_str("path", s->path));
    if (s->file.is_stdout) {
        return; /* standard output carries the snapshot */
    }
    printf("Snapshot saved at %s\n", s->path);
    if (s->version[0] != '\0') {
        printf("Server version %s\n", s->version);
    }
}

static const char *begin(struct save *s, const char *path)
{
    s->path = path;
    s->to_bucket = object_url_is_remote(path);
    if (!s->to_bucket) {
        return save_file_open(&s->file, s->arena, path);
    }
    const char *error = save_bucket_open(&s->bucket, s->arena, path);
    if (error != NULL) {
        save_bucket_discard(&s->bucket);
    }
    return error;
}

static const char *save(struct save *s, const char *path)
{
    s->error = begin(s, path);
    if (s->error != NULL) {
        return s->error;
    }
    /* A destination that cannot be opened must not cost the cluster its writes. */
    const bool freezes = cli_bool(s->session->call, "freeze");
    s->error = freezes ? freeze_cluster(s->session) : NULL;
    if (s->error != NULL) {
        end(s);
        return s->error;
    }
    if (s->file.part != NULL) {
        log_info("created temporary db file", log_str("path", s->file.part));
        s->check = stream_check_new();
        save_file_direct_begin(&s->file);
    }
    uint64_t begun_ns = clock_monotonic_ns();
    progress_begin(&s->progress, STDERR_FILENO);
    progress_now = &s->progress;
    save_file_on_signal(last_words);
    s->digest = EVP_MD_CTX_new();
    EVP_DigestInit_ex(s->digest, EVP_sha256(), NULL);
    fetch(s);
    finish(s);
    save_file_on_signal(NULL);
    EVP_MD_CTX_free(s->digest);
    stream_check_free(s->check);
    buffer_free(&s->waiting);
    if (s->error == NULL) {
        report_saved(s, clock_monotonic_ns() - begun_ns);
    } else if (freezes) {
        return arena_printf(s->arena, "%s; the cluster is frozen: save again, or run \"kedgectl alarm disarm\"",
                            s->error);
    }
    return s->error;
}

int verb_snapshot_save(struct cli_call *call)
{
    struct session session;
    if (call->arg_count != 1) {
        return cli_fail(CLI_BAD_ARGS, "snapshot save expects one argument <filename>");
    }
    int status = session_open(&session, call);
    if (status != 0) {
        return status;
    }
    const char *error = snapshot_source_choose(&session);
    struct save s = {.session = &session, .arena = &call->arena};
    error = error != NULL ? error : save(&s, call->args[0]);
    return session_end(&session, error == NULL ? CLI_OK : cli_fail(CLI_INTERRUPTED, "%s", error));
}

/* Opens the --log-outputs and runs the thread that writes to them. */
#include "server/config/log_outputs.h"

#include "base/check.h"
#include "base/net/address.h"
#include "base/os/thread.h"
#include "server/config/flags.h"
#include "server/process/log_file.h"
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define PIPE_BYTES (1 << 20)
#define PATIENCE_MS 1000 /* how long an exiting process waits for the output to drain */

struct outputs {
    struct log_file *files; /* includes stderr and stdout, which are never rotated */
    size_t count;
    int from;
    atomic_bool writing;
};

static struct outputs the_outputs;

/* Writes only whole lines, so that rotation never splits one. */
static void *pass_on(void *arg)
{
    struct outputs *outputs = arg;
    struct buffer held = {0};
    for (;;) {
        ssize_t n = read(outputs->from, buffer_reserve(&held, 65536), 65536);
        atomic_store(&outputs->writing, true);
        held.len += n > 0 ? (size_t)n : 0;
        const uint8_t *last = held.len == 0 ? NULL : memrchr(held.data, '\n', held.len);
        size_t whole = last == NULL ? 0 : (size_t)(last + 1 - held.data);
        for (size_t i = 0; i < outputs->count && whole > 0; i++) {
            log_file_write(&outputs->files[i], bytes_of(held.data, whole));
        }
        buffer_consume(&held, whole);
        atomic_store(&outputs->writing, false);
    }
    return NULL;
}

/* Waits at exit until the pipe is drained. The thread briefly looks idle between a read and its write, so it must be
 * seen idle twice in a row. */
static void drain(void)
{
    int quiet = 0;
    for (int ms = 0; ms < PATIENCE_MS && quiet < 2; ms++) {
        int left = 1;
        bool idle = ioctl(the_outputs.from, FIONREAD, &left) == 0 && left == 0 && !atomic_load(&the_outputs.writing);
        quiet = idle ? quiet + 1 : 0;
        usleep(1000);
    }
}

static int standard(const char *name)
{
    return strcmp(name, "stdout") == 0                                   ? STDOUT_FILENO
           : strcmp(name, "stderr") == 0 || strcmp(name, "default") == 0 ? STDERR_FILENO
                                                                         : -1;
}

static const char *check(struct config *c, struct log_rotation *rotation)
{
    const struct string_list *outputs = &c->log_outputs;
    for (size_t i = 0; i < outputs->count; i++) {
        if (strcmp(outputs->items[i], "default") == 0 && outputs->count > 1) {
            return "multi logoutput for \"default\" is not supported yet (--log-outputs: use stderr instead of "
                   "default)";
        }
        if (strcmp(outputs->items[i], "systemd/journal") == 0) {
            return arena_printf(&c->arena,
                                "--log-outputs systemd/journal: %s; log to stderr, which systemd sends to the journal",
                                FLAG_UNSUPPORTED);
        }
    }
    if (!c->enable_log_rotation) {
        return NULL;
    }
    size_t files = 0;
    for (size_t i = 0; i < outputs->count; i++) {
        files += standard(outputs->items[i]) < 0;
    }
    if (files > 1 || (files == 0 && outputs->count <= 1)) { /* etcd also accepts stderr,stdout */
        return "--log-outputs requires a single file path when --log-rotate-config-json is defined";
    }
    return log_rotation_parse(&c->arena, c->log_rotation_json, rotation);
}

static const char *cannot_open(struct config *c, const char *path, int error)
{
    return arena_printf(&c->arena, "open sink \"%s\": open %s: %s", path, path, address_error(error));
}

static const char *open_files(struct config *c, struct outputs *outputs, const struct log_rotation *rotation)
{
    outputs->count = c->log_outputs.count;
    outputs->files = mem_zalloc(outputs->count * sizeof *outputs->files);
    for (size_t i = 0; i < outputs->count; i++) {
        const char *path = c->log_outputs.items[i];
        outputs->files[i] = (struct log_file){.path = path, .fd = standard(path)};
        if (outputs->files[i].fd >= 0) {
            continue;
        }
        outputs->files[i].rotation = *rotation;
        int error = log_file_open(&outputs->files[i]);
        if (error != 0) {
            return cannot_open(c, path, error);
        }
    }
    return NULL;
}

const char *log_outputs_check(struct config *c, int (*open_error)(const char *path))
{
    struct log_rotation rotation = {0};
    const char *wrong = check(c, &rotation);
    for (size_t i = 0; wrong == NULL && i < c->log_outputs.count; i++) {
        const char *path = c->log_outputs.items[i];
        const int error = standard(path) >= 0 ? 0 : open_error(path);
        wrong = error == 0 ? NULL : cannot_open(c, path, error);
    }
    return wrong;
}

const char *log_outputs_begin(struct config *c)
{
    struct log_rotation rotation = {0};
    const char *error = check(c, &rotation);
    int one = c->log_outputs.count == 1 ? standard(c->log_outputs.items[0]) : -1;
    if (error != NULL || one >= 0) {
        log_output(error != NULL ? STDERR_FILENO : one);
        return error;
    }
    int ends[2];
    error = open_files(c, &the_outputs, &rotation);
    if (error != NULL) {
        return error;
    }
    CHECK(pipe2(ends, O_CLOEXEC) == 0, "%s", address_error(errno));
    (void)fcntl(ends[1], F_SETPIPE_SZ, PIPE_BYTES); /* on failure, the default size still works */
    the_outputs.from = ends[0];
    thread_start(NULL, "log-outputs", pass_on, &the_outputs);
    log_output(ends[1]);
    log_at_end(drain);
    return NULL;
}

/* kedgeutl open: serves a backup, at its latest or an earlier revision, on a loopback address until the command
 * exits.
 *
 * The backup is restored into a temporary directory, and a kedge server is started on it. Leases are left out, so no
 * key expires during the inspection. If the command is killed, the next run removes its directory. */
#include "base/text/gotext.h"
#include "cmd/files/identity.h"
#include "cmd/files/restore_point.h"
#include "cmd/kedgeutl/commands.h"
#include "snapshot/restore/restore.h"
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define END_S 30 /* seconds after SIGTERM until the server is killed */

#define SECOND_NS 1000000000

enum { STEP_ROWS = 100000 };

const struct cli_flag commands_open_flags[] = {
    RESTORE_POINT_FLAGS,
    {"listen", 0, CLI_STRING, "127.0.0.1:12379", NULL, false, "loopback address to serve clients on"},
    {"wait", 0, CLI_DURATION, "10m", NULL, false,
     "how long to wait for the server to start; it reads the whole database first"},
    IDENTITY_FLAG,
    {"skip-hash-check", 0, CLI_BOOL, "false", NULL, false,
     "accept a file without a trailing SHA-256, such as a copy of a member's db file"},
    {0},
};

const char commands_open_about[] =
    "Serves a backup to etcdctl, kedgectl or a separate API server until you interrupt it, then removes its\n"
    "temporary data. The copy accepts writes. Leases never expire in it, and authentication is disabled.\n"
    "The server ignores ETCD_* and KEDGE_* variables, and accepts only loopback host names and its own origin.\n\n"
    "    kedgeutl open /backups --at=2026-11-23T03:14:05Z &\n"
    "    kedgectl --endpoints=127.0.0.1:12379 get --prefix /registry/secrets/default/\n\n"
    "With a backup directory or bucket, you can open any point in time that the WAL archive (--backup-log) covers.\n"
    "A single backup has the history since its last compaction: five to ten minutes under Kubernetes.\n"
    "You can also open the data directory of a stopped member, with the writes that are only in its WAL.";

/* --- addresses ---------------------------------------------------------------------------------------------------- */

/* Accepts only a loopback address, such as "127.0.0.1:12379", because the backup is served without authentication. */
static const char *take_address(struct arena *arena, const char *text, struct sockaddr_in *out)
{
    const char *colon = strrchr(text, ':');
    char *rest = NULL;
    long port = colon == NULL ? 0 : strtol(colon + 1, &rest, 10);
    const char *host = colon == NULL ? "" : arena_printf(arena, "%.*s", (int)(colon - text), text);
    *out = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    bool good = port > 0 && port < 65536 && *rest == '\0' && inet_pton(AF_INET, host, &out->sin_addr) == 1 &&
                ntohl(out->sin_addr.s_addr) >> 24 == 127;
    return good ? NULL
                : arena_printf(arena, "--listen takes a loopback address, such as 127.0.0.1:12379, not %s",
                               gotext_quoted(arena, text));
}

/* Polls /readyz with a short timeout, because another process may own the port and never respond. */
static bool answers(const struct sockaddr_in *address)
{
    static const char request[] = "GET /readyz HTTP/1.0\r\nHost: localhost\r\n\r\n";
    const struct timeval patience = {.tv_sec = 1};
    char answer[16] = "";
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    bool ready = connect(fd, (const struct sockaddr *)address, sizeof *address) == 0 &&
                 write(fd, request, sizeof request - 1) > 0 && read(fd, answer, sizeof answer - 1) > 12 &&
                 strstr(answer, " 200") != NULL;
    close(fd);
    return ready;
}

/* --- the server --------------------------------------------------------------------------------------------------- */

static volatile sig_atomic_t ending;

static void on_ending(int number)
{
    ending = number;
}

/* Returns the kedge in this program's directory, or else "kedge", to be found in PATH. */
static const char *program(struct arena *arena)
{
    char own[4096];
    ssize_t len = readlink("/proc/self/exe", own, sizeof own - 1);
    char *slash = len <= 0 ? NULL : memrchr(own, '/', (size_t)len);
    const char *beside = slash == NULL ? "" : arena_printf(arena, "%.*s/kedge", (int)(slash - own), own);
    return access(beside, X_OK) == 0 ? beside : "kedge";
}

static bool configures_server(const char *variable)
{
    static const char *const prefixes[] = {"ETCD_", "KEDGE_", "OTEL_", "NOTIFY_SOCKET="};
    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++) {
        if (strncmp(variable, prefixes[i], strlen(prefixes[i])) == 0) {
            return true;
        }
    }
    return false;
}

/* The shell may have a real member's variables. They would make the copy listen elsewhere, write backups to the
 * member's destination, or start the member itself. */
static char **server_environment(struct arena *arena)
{
    size_t count = 0;
    while (environ[count] != NULL) {
        count++;
    }
    char **kept = arena_zalloc(arena, (count + 1) * sizeof *kept);
    for (size_t i = 0, n = 0; i < count; i++) {
        if (!configures_server(environ[i])) {
            kept[n++] = environ[i];
        }
    }
    return kept;
}

/* The copy has no passwords, and a browser on this machine can reach loopback ports for any web page. So the client
 * port accepts no other origin or host name, and the peer listener is a Unix socket. The server runs in the temporary
 * directory because a socket's path must be short. */
static pid_t start(struct scratch *p, const char *listen)
{
    const char *host = arena_printf(p->arena, "%.*s", (int)strcspn(listen, ":"), listen);
    char **environment = server_environment(p->arena);
    char directory[PATH_MAX];
    if (realpath(p->path, directory) == NULL) {
        return -1;
    }
    const char *url = arena_printf(p->arena, "http://%s", listen), *name = program(p->arena);
    const char *arguments[] = {name,
                               "--name=open",
                               "--log-level=warn",
                               arena_printf(p->arena, "--data-dir=%s/data", directory),
                               arena_printf(p->arena, "--listen-client-urls=%s", url),
                               arena_printf(p->arena, "--advertise-client-urls=%s", url),
                               arena_printf(p->arena, "--cors=%s", url),
                               arena_printf(p->arena, "--host-whitelist=%s,localhost,127.0.0.1,::1", host),
                               "--listen-peer-urls=unix://localhost:2380",
                               "--quota-backend-bytes=-1",
                               "--unsafe-no-fsync",
                               NULL};
    pid_t child = fork();
    if (child == 0) {
        fcntl(p->lock, F_SETFD, 0); /* the server inherits the lock, so the directory stays while it runs */
        setpgid(0, 0);              /* Ctrl-C reaches only this command, which stops the server */
        prctl(PR_SET_PDEATHSIG, SIGTERM);
        if (chdir(directory) == 0) {
            execvpe(name, (char *const *)(uintptr_t)arguments, environment);
        }
        fprintf(stderr, "%s: %s\n", name, strerror(errno));
        _exit(127);
    }
    return child;
}

static void nap(void)
{
    nanosleep(&(struct timespec){.tv_nsec = 50000000}, NULL);
}

/* Stops the server and waits for it, so that its directory can be removed. */
static void stop(pid_t child)
{
    time_t begun = time(NULL);
    kill(child, SIGTERM);
    while (waitpid(child, NULL, WNOHANG) == 0) {
        if (time(NULL) > begun + END_S) {
            kill(child, SIGKILL);
        }
        nap();
    }
}

/* Runs the server until this command is interrupted or the server exits. */
static const char *serve(struct scratch *p, const char *listen, const struct sockaddr_in *address, int64_t revision,
                         int64_t wait_s)
{
    bool announced = false, running = true;
    time_t begun = time(NULL);
    pid_t child = start(p, listen);
    if (child < 0) {
        return "failed to start the server";
    }
    while (ending == 0 && (running = waitpid(child, NULL, WNOHANG) == 0) &&
           (announced || time(NULL) <= begun + wait_s)) {
        if (!announced && answers(address)) {
            printf("Revision %lld is at http://%s until Ctrl-C\n", (long long)revision, listen);
            fflush(stdout);
            announced = true;
        }
        nap();
    }
    if (running) {
        stop(child);
    }
    return ending != 0 ? NULL
           : announced ? "the server exited: see its log above"
           : running   ? "timed out waiting for the server to start: increase --wait"
                       : "the server failed to start: see its log above";
}

/* --- the command -------------------------------------------------------------------------------------------------- */

static const char *restore(struct cli_call *call, const struct scratch *p, const struct restore_point *past,
                           int64_t *revision)
{
    static const char *const urls[] = {"http://127.0.0.1:1"};
    static const struct snapshot_restore_member member = {"open", urls, 1};
    const struct snapshot_restore_config config = {
        .file = past->file,
        .keys = past->keys,
        .map_file = true,
        .skip_hash_check = cli_bool(call, "skip-hash-check"),
        .disable_auth = true,
        .at_revision = past->at_revision,
        .no_leases = true,
        .no_keys = true,
        .data_dir = arena_printf(p->arena, "%s/data", p->path),
        .name = "open",
        .members = &member,
        .member_count = 1,
        .token = "open",
    };
    struct snapshot_restore *restore = snapshot_restore_new(&config);
    int progress;
    while ((progress = snapshot_restore_step(restore, STEP_ROWS)) == SNAPSHOT_MORE && ending == 0) {
    }
    *revision = snapshot_restore_result(restore)->revision;
    const char *error =
        progress < 0 ? arena_printf(p->arena, "%s%s", snapshot_restore_reason(restore), restore_point_hint(call, past))
                     : NULL;
    snapshot_restore_free(restore);
    return error;
}

static const char *open_past(struct cli_call *call, const struct restore_point *past, struct scratch *place)
{
    struct sockaddr_in address;
    int64_t revision;
    const char *listen = cli_string(call, "listen"), *error = take_address(&call->arena, listen, &address);
    error = error != NULL ? error : restore(call, place, past, &revision);
    if (error == NULL && past->backup != NULL) {
        fprintf(stderr, "Opened %s.\n", restore_point_describe(&call->arena, past, revision));
    }
    return error != NULL || ending != 0
               ? error
               : serve(place, listen, &address, revision, cli_number(call, "wait") / SECOND_NS);
}

int commands_open(struct cli_call *call)
{
    struct scratch place = {.arena = &call->arena};
    struct sockaddr_in ignored;
    struct restore_point past = {0};
    if (call->arg_count != 1) {
        return cli_fail(CLI_BAD_ARGS, "open requires one argument: a snapshot file, or a backup directory or bucket");
    }
    const char *error = take_address(&call->arena, cli_string(call, "listen"), &ignored);
    if (error != NULL) {
        return cli_fail(CLI_BAD_ARGS, "%s", error);
    }
    signal(SIGINT, on_ending);
    signal(SIGTERM, on_ending);
    signal(SIGHUP, on_ending);
    signal(SIGPIPE, on_ending);
    error = scratch_make(&place);
    int status =
        error != NULL ? cli_fail(CLI_ERROR, "%s", error) : restore_point_find(call, place.path, &ending, &past);
    if (status == CLI_OK) {
        error = open_past(call, &past, &place);
    }
    restore_point_end(&past);
    const char *left = scratch_remove(&place);
    error = error != NULL ? error : left;
    return status != CLI_OK || error == NULL ? status : cli_fail(CLI_ERROR, "%s", error);
}

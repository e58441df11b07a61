/* Checks the places that a member writes to outside its data directory: the logs and the backup destination. */
#include "base/error.h"
#include "base/net/address.h"
#include "base/os/permission.h"
#include "server/audit/audit_target.h"
#include "server/check/steps.h"
#include "server/config/log_outputs.h"
#include "snapshot/backup/backup_target.h"
#include "snapshot/s3/object_url.h"
#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define BUCKET_PATIENCE_S 10

static int write_error(const char *path)
{
    struct stat info;
    char copy[PATH_MAX];
    if (stat(path, &info) == 0) {
        return S_ISDIR(info.st_mode) ? EISDIR : access(path, W_OK) == 0 ? 0 : errno;
    }
    if (errno != ENOENT || *path == '\0' || path[strlen(path) - 1] == '/') {
        return errno;
    }
    snprintf(copy, sizeof copy, "%s", path);
    return access(dirname(copy), W_OK | X_OK) == 0 ? 0 : errno;
}

/* Startup creates the data directory and its parents. */
static bool will_be_created(const struct config *c, const char *dir)
{
    const size_t len = strlen(dir);
    return access(dir, F_OK) != 0 && errno == ENOENT && strncmp(c->data_dir, dir, len) == 0 &&
           (c->data_dir[len] == '\0' || c->data_dir[len] == '/');
}

int check_write_error(struct config *c, const char *path)
{
    return will_be_created(c, dirname(arena_printf(&c->arena, "%s", path))) ? 0 : write_error(path);
}

/* Startup opens the log outputs before it creates the data directory. */
void check_log_outputs(struct config *c)
{
    const char *error = log_outputs_check(c, write_error);
    if (error != NULL) {
        log_error(error);
    }
}

static int socket_error(const char *path)
{
    struct stat info;
    if (stat(path, &info) != 0 || access(path, W_OK) != 0) {
        return errno;
    }
    return S_ISSOCK(info.st_mode) ? 0 : ECONNREFUSED;
}

void check_audit_log(struct config *c)
{
    const struct audit_target target = {.name = c->audit_log};
    if (*c->audit_log == '\0' || strcmp(c->audit_log, "-") == 0) {
        return;
    }
    const bool is_file = audit_target_is_file(&target);
    const int error = is_file ? check_write_error(c, c->audit_log) : socket_error(strchr(c->audit_log, ':') + 1);
    if (error != 0) {
        log_error("failed to open the audit log", log_str("error", address_error(error)),
                  log_str("path", c->audit_log));
    } else if (!is_file) {
        report_note("the socket exists; whether a process listens on it was not tested");
    }
}

static struct backup_target *listed;

/* Stops the S3 client, which would retry for minutes. If it ignores the stop flag, a second alarm kills the process. */
static void stop_listing(int signum)
{
    atomic_store(&listed->stop, true);
    signal(signum, SIG_DFL);
    alarm(BUCKET_PATIENCE_S);
}

void check_backup_destination(struct config *c)
{
    if (*c->backup_dir == '\0' || config_check_backup_destination(c) != NULL || will_be_created(c, c->backup_dir)) {
        return;
    }
    const bool remote = object_url_is_remote(c->backup_dir);
    struct backup_listing listing = {0};
    struct permission lacking;
    listed = backup_target_new(c->backup_dir, c->backup_credentials);
    if (remote) {
        signal(SIGPIPE, SIG_IGN);
        signal(SIGALRM, stop_listing);
        alarm(BUCKET_PATIENCE_S);
    }
    const int error = listed->ops->list(listed, &listing);
    if (error != 0) {
        report_defect(
            error == ERR_STOPPED ? "the destination did not respond in time" : "cannot list the destination",
            listed->reason,
            remote ? "check the bucket's name, the endpoint and the credentials (--backup-credentials)"
                   : "create or mount the directory, and let the member's user write to it; kedge never creates it");
    } else if (remote) {
        report_note("the credentials can list the bucket; whether they can write and delete was not tested");
    } else if (!permission_given(&c->arena, c->backup_dir, W_OK | X_OK, &lacking)) {
        report_defect("cannot write to the destination", lacking.text,
                      "let the member's user write to it, or change --backup-dir");
    }
    if (*c->backup_schedule == '\0') {
        report_note("there is no --backup-schedule, so backups are taken only on request");
    }
    if (*c->backup_schedule == '\0' && c->backup_log_ns != 0) {
        report_note("the WAL archive is pruned only after a backup, so it keeps growing unless you request backups");
    }
    if (*c->backup_encrypt == '\0') {
        report_note("there is no --backup-encrypt, so backups are not encrypted");
    }
}

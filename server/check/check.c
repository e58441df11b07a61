/* Runs the steps of --check-config. */
#include "server/check/check.h"

#include "base/buffer_move.h"
#include "base/check.h"
#include "base/cli/env_sanitize.h"
#include "base/os/read_file.h"
#include "base/text/env_file.h"
#include "server/check/steps.h"
#include "server/member/member.h"
#include "server/security/token_signer.h"
#include "server/startup/lock_memory.h"
#include <ctype.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define LIMIT_S 60
#define BACKUP_LIMIT_S 15 /* a file server that hangs must not delay a repair for long */
#define MAX_ENV_FILE_BYTES ((size_t)1 << 20)
#define MOST_MAP_BYTES ((size_t)1 << 40)

static void check_auth_token(struct config *c)
{
    struct auth_signer *signer;
    const char *error = token_signer_open(c->auth_token, &c->arena, &signer);
    if (error != NULL) {
        log_error("invalid auth options", log_str("error", error));
    }
}

/* The memlock limit counts address space, so this reserves as much as the database would. */
static void check_memory_lock(struct config *c)
{
    for (size_t bytes = MOST_MAP_BYTES; c->memory_mlock && bytes > 0; bytes /= 2) {
        const size_t wanted = c->backend_map_bytes != 0 ? c->backend_map_bytes : bytes;
        if (mmap(NULL, wanted, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0) != MAP_FAILED) {
            break;
        }
    }
    lock_memory(c);
}

static const struct check_step settings = {.subject = "settings",
                                           .advice = "correct the setting; `kedge --help` lists them all"};

static const struct check_step steps[] = {
    {"log", check_log_outputs, "correct --log-outputs; a file's directory must exist and be writable", LIMIT_S},
    {"client TLS", check_client_tls,
     "--cert-file and --key-file must be a matching pair, and they and --trusted-ca-file must be readable PEM files",
     LIMIT_S},
    {"peer TLS", check_peer_tls,
     "each peer certificate must match its key, and they and --peer-trusted-ca-file must be readable PEM files",
     LIMIT_S},
    {"discovery", check_discovery_tls, "correct --discovery-cert, --discovery-key or --discovery-cacert", LIMIT_S},
    {"authentication", check_auth_token, "correct --auth-token or the key files that it names", LIMIT_S},
    {"LMDB", member_check_lmdb, NULL, LIMIT_S},
    {"data directory", check_data_dir, "correct --data-dir or --wal-dir", 0}, /* a large database takes long to read */
    {"initial cluster", check_bootstrap,
     "--initial-cluster must list this member's --name with its --initial-advertise-peer-urls", LIMIT_S},
    {"memory", check_memory_lock, NULL, LIMIT_S},
    {"audit log", check_audit_log,
     "--audit-log must be a file in a writable directory, - for standard output, or unix:SOCKET", LIMIT_S},
    {"listeners", check_listeners, "listen on an address of this machine and on a port that nothing else uses",
     LIMIT_S},
    {"backups", check_backup_destination, "correct --backup-dir", BACKUP_LIMIT_S},
};

static bool is_variable_name(const char *name)
{
    size_t len = 0;
    while (isalnum((unsigned char)name[len]) || name[len] == '_') {
        len++;
    }
    return len > 0 && name[len] == '\0' && !isdigit((unsigned char)*name);
}

/* Sets the variables as systemd does. The S3 client reads its own from the environment of the process. */
static bool take_env_file(struct arena *arena, const char *path)
{
    struct buffer content = {0};
    const int error = read_file(path, MAX_ENV_FILE_BYTES, &content, NULL);
    const char *text = buffer_move_text(&content, arena);
    if (error != 0) {
        log_error("cannot read the environment file", log_str("error", strerror(error)), log_str("path", path),
                  log_str("advice", "correct --env-file, or let this user read the file"));
        return false;
    }
    const char *ambiguity = env_file_check(arena, path, text);
    if (ambiguity != NULL) {
        report_defect(ambiguity, NULL, NULL);
    }
    for (struct env_assignment each; env_file_next(arena, &text, &each);) {
        if (is_variable_name(each.name)) {
            CHECK(setenv(each.name, each.value, 1) == 0);
        } else {
            log_warn("systemd ignores a line of the environment file", log_str("path", path),
                     log_str("advice", "write each variable as NAME=VALUE, without `export`"));
        }
    }
    return true;
}

int check_config(int argc, char **argv)
{
    struct config config = {0};
    struct arena arena = {0};
    report_begin(&settings);
    const char *env_file = config_env_file_of(&arena, argc, argv);
    bool readable = *env_file == '\0' || take_env_file(&arena, env_file);
    env_sanitize_environment(environ);
    readable = readable && config_load_for_check(&config, argc, argv, environ);
    for (size_t i = 0; readable && i < sizeof steps / sizeof steps[0]; i++) {
        report_run(&steps[i], &config);
    }
    config_free(&config);
    arena_free(&arena);
    return report_end();
}

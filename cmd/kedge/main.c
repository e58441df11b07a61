/* Entry point of the kedge server. Reads the configuration, then runs a cluster member, the gateway or the gRPC
 * proxy. */
#include "base/cli/env_sanitize.h"
#include "base/log.h"
#include "base/os/openssl_setup.h"
#include "base/os/standard_fds.h"
#include "base/sanitizer.h"
#include "base/violation.h"
#include "server/check/check.h"
#include "server/config/config.h"
#include "server/config/flags.h"
#include "server/process/failpoint_http.h"
#include "server/process/fd_limits.h"
#include "server/process/restart.h"
#include "server/proxy/proxy.h"
#include "server/serve.h"
#include <signal.h>
#include <unistd.h>

static void end_at_once(int signum)
{
    (void)signum;
    _exit(2); /* the exit status that Go programs use */
}

/* PID 1 of a container ignores signals that have no handler. Startup can take long, converting a database or waiting
 * for peers, and must be interruptible. serve.c installs its own handlers later. */
static void end_by_signals(void)
{
    static const int numbers[] = {SIGHUP, SIGINT, SIGTERM};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0] && getpid() == 1; i++) {
        signal(numbers[i], end_at_once);
    }
}

/* Exits by re-raising the stop signal, as etcd does (errors.tsv, server-exit). Otherwise uses _exit to skip
 * destructors: libuv's joins its threads, and one of them may be waiting for an unresponsive DNS server. */
static __attribute__((noreturn)) void end(int stop_signal)
{
    log_finish();
#if ADDRESS_SANITIZER
    __lsan_do_leak_check(); /* both ways to exit bypass the automatic check */
#endif
    if (stop_signal != 0 && getpid() != 1) {
        signal(stop_signal, SIG_DFL);
        raise(stop_signal);
    }
    _exit(0);
}

int main(int argc, char **argv)
{
    struct config config;
    standard_fds_open();
    openssl_setup();
    repair_restart_remember(argc, argv);
    log_never_wait();
    violations_tolerate();
    end_by_signals();
    env_sanitize_arguments(argc, argv);
    if (!proxy_is_command(argc, argv) && config_asks_for_check(argc, argv)) {
        return check_config(argc, argv);
    }
    env_sanitize_environment(environ);
    if (proxy_is_command(argc, argv)) {
        return cli_main(&proxy_commands, argc, argv, environ);
    }
    int status = config_load(&config, argc, argv, environ);
    if (status == CONFIG_SERVE) {
        flags_hide_secrets(argc, argv);
        fd_limits_raise();
#ifdef KEDGE_CHAOS
        failpoint_http_start();
#endif
        end(serve(&config));
    }
    log_finish();
    config_free(&config);
    return status;
}

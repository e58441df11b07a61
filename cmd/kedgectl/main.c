/* The entry point of kedgectl. The commands are listed in commands.c. */
#include "base/cli/env_sanitize.h"
#include "base/os/openssl_setup.h"
#include "base/os/standard_fds.h"
#include "base/violation.h"
#include "cmd/kedgectl/commands/local_member.h"
#include "cmd/kedgectl/verbs.h"
#include <signal.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    standard_fds_open();
    openssl_setup();
    signal(SIGPIPE, SIG_IGN);
    violations_tolerate();
    env_sanitize_environment(environ);
    const int status = cli_main(&kedgectl, argc, argv, environ);
    local_member_advise(status);
    return status;
}

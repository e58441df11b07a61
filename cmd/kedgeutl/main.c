/* The entry point of kedgeutl. */
#include "base/cli/env_sanitize.h"
#include "base/os/openssl_setup.h"
#include "base/os/standard_fds.h"
#include "base/violation.h"
#include "cmd/kedgeutl/commands.h"
#include <unistd.h>

int main(int argc, char **argv)
{
    standard_fds_open();
    openssl_setup();
    violations_tolerate();
    env_sanitize_environment(environ);
    env_sanitize_arguments(argc, argv);
    return cli_main(&kedgeutl, argc, argv, environ);
}

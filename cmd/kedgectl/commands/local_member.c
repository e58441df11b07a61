/* Says how to reach the member on this host. */
#include "cmd/kedgectl/commands/local_member.h"

#include "base/log.h"
#include "base/text/shell.h"
#include "cmd/common/printable.h"
#include "cmd/common/session.h"
#include "cmd/site/site_config.h"
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Without the scheme, and with 127.0.0.1 for localhost. */
static const char *address_of(struct arena *arena, const char *url)
{
    const char *separator = strstr(url, "://"), *address = separator == NULL ? url : separator + 3;
    return strncmp(address, "localhost:", 10) == 0 ? arena_printf(arena, "127.0.0.1%s", address + 9) : address;
}

static const char *flag(struct arena *arena, const char *name, const char *value)
{
    return *value == '\0' ? "" : arena_printf(arena, " --%s=%s", name, printable(arena, shell_quote(arena, value)));
}

static bool needs_sudo(const char *path)
{
    return *path != '\0' && (getenv("SUDO_USER") != NULL || access(path, R_OK) != 0);
}

static bool lacks_flag(const struct session_target *tried, const struct site_access *member)
{
    return tried->has_tls != client_uses_tls(member->url, false) || (*member->ca_file != '\0' && !tried->has_ca) ||
           (*member->cert_file != '\0' && !tried->has_cert);
}

static void advise(struct arena *arena, const struct session_target *tried)
{
    const struct site_access member = site_config_access(arena);
    const char *address = address_of(arena, tried->endpoint);
    const bool is_default = strcmp(address, "127.0.0.1:2379") == 0;
    if (member.unreadable != NULL && is_default) {
        fprintf(stderr,
                "This host has a member, but you cannot read %s. To see how to reach the member, run:\n"
                "  sudo kedgectl status\n",
                printable(arena, member.unreadable));
    }
    if (member.url != NULL &&
        (strcmp(address, address_of(arena, member.url)) == 0 ? lacks_flag(tried, &member) : is_default)) {
        fprintf(stderr, "If the member on this host is running, reach it with:\n  %skedgectl%s%s%s%s status\n",
                needs_sudo(member.key_file) || needs_sudo(member.ca_file) ? "sudo " : "",
                flag(arena, "endpoints", member.url), flag(arena, "cacert", member.ca_file),
                flag(arena, "cert", member.cert_file), flag(arena, "key", member.key_file));
    }
}

void local_member_advise(int exit_status)
{
    const struct session_target *tried = session_unreachable();
    if (exit_status != 0 && tried != NULL) {
        struct arena arena = {0};
        log_configure(LOG_FATAL, LOG_JSON); /* the server's code logs the settings that it loads */
        advise(&arena, tried);
        arena_free(&arena);
    }
}

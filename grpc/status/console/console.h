/* The web console: /status as one self-contained HTML page, and the two guides that it links to.
 *
 * The member renders everything. The page's script only fetches the page again, and handles the login. */
#ifndef GRPC_STATUS_CONSOLE_CONSOLE_H
#define GRPC_STATUS_CONSOLE_CONSOLE_H

#include "grpc/insight.pb-c.h"
#include <stdbool.h>

struct arena;
struct buffer;

/* The overview must be diagnosed already. can_log_in: this port serves the Authenticate route and accepts tokens. */
void console_page(const Kedgepb__Overview *overview, bool can_log_in, struct buffer *out);
void console_troubleshooting(struct buffer *out);
void console_runbook(struct buffer *out);

/* The Content-Security-Policy of these pages. It allows only their own style sheet and script. */
const char *console_policy(struct arena *arena);
/* Removes the offer to log in from a member's page, for a proxy whose credentials are fixed. */
void console_hide_login(struct buffer *page);

#endif

/* Embeds the console's style sheet, its script and the two guides. The Makefile lists the same files as
 * prerequisites of this object. */
#include "grpc/status/console/page_impl.h"

#include "base/embed.h"

EMBED(console_style, "grpc/status/console/console.css");
EMBED(console_script, "grpc/status/console/console.js");
EMBED(console_troubleshooting_html, "build/gen/troubleshooting.html");
EMBED(console_runbook_html, "build/gen/runbook.html");

/* Embeds the console's style sheet, its script and the troubleshooting guide. The Makefile lists the same files as
 * prerequisites of this object. */
#include "grpc/status/console/page_impl.h"

#include "base/embed.h"

EMBED(console_style, "grpc/status/console/console.css");
EMBED(console_script, "grpc/status/console/console.js");
EMBED(console_guide_html, "build/gen/troubleshooting.html");

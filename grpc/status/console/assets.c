/* Embeds the console's style sheet, its script and the troubleshooting guide. The Makefile lists the same files as
 * prerequisites of this object. */
#include "grpc/status/console/page_impl.h"

#define EMBED(name, path)                                                                                              \
    __asm__(".pushsection .rodata." #name ",\"a\"\n.global " #name "\n.hidden " #name "\n" #name ":\n"                 \
            ".incbin \"" path "\"\n.byte 0\n.popsection")

EMBED(console_style, "grpc/status/console/console.css");
EMBED(console_script, "grpc/status/console/console.js");
EMBED(console_guide_html, "build/gen/troubleshooting.html");

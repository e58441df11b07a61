/* Prints the manual page of a program, generated from its table of commands or flags. It runs during the build and
 * is not installed. */
#include "cmd/kedgectl/verbs.h"
#include "cmd/kedgeutl/commands.h"
#include "cmd/man/pages.h"
#include <stdio.h>

int main(int argc, char **argv)
{
    const char *name = argc == 2 ? argv[1] : "";
    struct buffer page = {0};
    if (strcmp(name, "kedge") == 0) {
        pages_server_manual(&page);
    } else if (strcmp(name, "kedgectl") == 0) {
        pages_tool_manual(&kedgectl, &page);
    } else if (strcmp(name, "kedgeutl") == 0) {
        pages_tool_manual(&kedgeutl, &page);
    } else {
        fprintf(stderr, "usage: man kedge|kedgectl|kedgeutl\n");
        return 1;
    }
    size_t written = fwrite(page.data, 1, page.len, stdout);
    bool good = written == page.len && fflush(stdout) == 0;
    buffer_free(&page);
    return good ? 0 : 1;
}

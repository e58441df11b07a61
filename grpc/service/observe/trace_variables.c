/* The lists of pairs in OpenTelemetry's environment variables. */
#include "grpc/service/observe/trace_variables.h"

#include "grpc/text.h"
#include <ctype.h>

static char *trim(char *text)
{
    size_t len = strlen(text);
    while (len > 0 && isspace((unsigned char)text[len - 1])) {
        text[--len] = '\0';
    }
    return text + strspn(text, " \t\n\v\f\r");
}

/* HTTP/2 allows only lower-case names, and no control characters in values. */
static bool make_header(char *name, const char *value)
{
    for (char *c = name; *c != '\0'; c++) {
        *c = (char)tolower((unsigned char)*c);
    }
    for (const char *c = value; *c != '\0'; c++) {
        if (iscntrl((unsigned char)*c)) {
            return false;
        }
    }
    return name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789!#$%&'*+-.^_`|~")] == '\0';
}

static bool add_pair(enum trace_variable variable, char *entry, struct arena *arena, struct trace_pairs *out)
{
    char *name = trim(strsep(&entry, "="));
    if (entry == NULL || *name == '\0') {
        return false;
    }
    struct bytes decoded = text_percent_decode(bytes_str(trim(entry)), arena);
    char *value = arena_printf(arena, "%.*s", (int)decoded.len, (const char *)decoded.data);
    if (strlen(value) != decoded.len) {
        return false;
    }
    value = variable == TRACE_HEADERS ? trim(value) : value;
    if (variable == TRACE_HEADERS && !make_header(name, value)) {
        return false;
    }
    size_t at = 0;
    while (at < out->count && strcmp(out->items[at].name, name) != 0) {
        at++;
    }
    if (at == TRACE_PAIRS) {
        return false;
    }
    out->items[at] = (struct client_metadata){.name = name, .value = bytes_str(value)};
    out->count += at == out->count;
    return true;
}

void trace_variable_read(enum trace_variable variable, const char *text, struct arena *arena, struct trace_pairs *out)
{
    char *rest = text == NULL ? NULL : arena_printf(arena, "%s", text);
    out->count = out->first_ignored = 0;
    for (size_t position = 1; rest != NULL; position++) {
        char *entry = trim(strsep(&rest, ","));
        if (*entry != '\0' && !add_pair(variable, entry, arena, out) && out->first_ignored == 0) {
            out->first_ignored = position;
        }
    }
}

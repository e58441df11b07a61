/* Removes stray characters from environment variables and arguments. */
#include "base/cli/env_sanitize.h"

#include "base/arena.h"
#include "base/log.h"
#include <stdlib.h>
#include <unistd.h>

#define MARK "\xef\xbb\xbf" /* U+FEFF */

static size_t without_end(const char *text, const char *ends)
{
    size_t len = strlen(text);
    while (len > 0 && strchr(ends, text[len - 1]) != NULL) {
        len--;
    }
    return len;
}

static bool stands_in_quotes(const char *text, size_t len)
{
    return len > 1 && (*text == '"' || *text == '\'') && text[len - 1] == *text;
}

/* Returns true if a file or directory exists under the uncorrected name, and none under the corrected one. */
static bool is_a_name(const char *text, const char *right)
{
    return access(text, F_OK) == 0 && (*right == '\0' || access(right, F_OK) != 0);
}

/* Cleans `text` in place. The log shows `what` and `name` instead of the value, which may be a password. */
static void sanitize(char *text, const char *ends, bool quotes, const char *what, const char *name)
{
    size_t len = without_end(text, ends), from = 0;
    if (quotes && stands_in_quotes(text, len)) {
        from = 1;
        len -= 2;
    }
    if (text[from + len] == '\0') {
        return;
    }
    char *right = mem_printf("%.*s", (int)len, text + from);
    if (is_a_name(text, right)) {
        log_warn("using a directory or file whose name contains a carriage return, space or quote; rename it, then "
                 "correct the setting",
                 log_str(what, name));
    } else {
        log_warn("removed a stray carriage return, spaces or quotes around a value", log_str(what, name));
        memcpy(text, right, len + 1);
    }
    free(right);
}

void env_sanitize_environment(char **env)
{
    static const char *const programs[] = {"ETCD_", "KEDGE_", "ETCDCTL_", "ETCDUTL_"};
    for (; *env != NULL; env++) {
        size_t mark = strncmp(*env, MARK, strlen(MARK)) == 0 ? strlen(MARK) : 0;
        for (size_t i = 0; i < sizeof programs / sizeof programs[0]; i++) {
            char *entry = *env + mark, *value = strchr(entry, '=');
            if (value == NULL || strncmp(entry, programs[i], strlen(programs[i])) != 0) {
                continue;
            }
            char *name = mem_printf("%.*s", (int)(value - entry), entry);
            bool server = i < 2;
            if (mark > 0) {
                log_warn("the name of the first variable in an environment file starts with a byte-order mark",
                         log_str("environment-variable", name));
                *env = entry;
            }
            sanitize(value + 1, server ? " \t\r" : "\r", server, "environment-variable", name);
            free(name);
            break;
        }
    }
}

void env_sanitize_arguments(int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        char *value = *argv[i] == '-' ? strchr(argv[i], '=') : NULL;
        char *name = mem_printf("%d", i);
        sanitize(value == NULL ? argv[i] : value + 1, "\r", false, "argument", name);
        free(name);
    }
}

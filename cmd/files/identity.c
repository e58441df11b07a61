/* Reads the age identity file that --identity names. */
#include "cmd/files/identity.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <stdio.h>

static bool looks_like_key(const char *text)
{
    return strcasestr(text, "AGE-SECRET-KEY-") != NULL || strcasestr(text, "AGE-PLUGIN-") != NULL ||
           strstr(text, "PRIVATE KEY") != NULL || strchr(text, '\n') != NULL;
}

int identity_find(struct cli_call *call, const struct age_keys **out)
{
    char text[65536];
    const char *path = cli_string(call, "identity");
    *out = NULL;
    if (*path == '\0') {
        return CLI_OK;
    }
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    if (file == NULL && looks_like_key(path)) {
        return cli_fail(CLI_ERROR, "--identity takes the name of a file, not the key itself. To pass the key on "
                                   "standard input, use --identity=-");
    }
    if (file == NULL && errno == ENOENT) {
        return cli_fail(CLI_ERROR, "--identity %s: %s. To send the key from another machine, use --identity - <FILE",
                        path, strerror(ENOENT));
    }
    size_t len = file == NULL ? 0 : fread(text, 1, sizeof text, file);
    if (file == NULL || ferror(file)) {
        return cli_fail(CLI_ERROR, "--identity %s: %s", path, strerror(errno));
    }
    if (file != stdin) {
        fclose(file);
    }
    if (file == stdin && len == 0) {
        return cli_fail(CLI_ERROR,
                        "--identity -: standard input is empty; redirect the key's file to it, as in <backup-key.txt");
    }
    struct age_keys *keys = arena_alloc(&call->arena, sizeof *keys);
    const char *error = len < sizeof text ? age_identities_parse(&call->arena, bytes_of(text, len), keys)
                                          : "the file is too large for an age identity (limit: 64 KiB)";
    OPENSSL_cleanse(text, sizeof text);
    *out = keys;
    return error == NULL ? CLI_OK : cli_fail(CLI_ERROR, "--identity %s: %s", path, error);
}

/* kedgeutl diff: shows which keys were created, deleted and changed between two points in time. Each point comes
 * from a backup or from a running server. */
#include "base/text/escape.h"
#include "base/text/gojson.h"
#include "cmd/files/formats.h"
#include "cmd/files/identity.h"
#include "cmd/files/restore_point.h"
#include "cmd/kedgeutl/diff/commands.h"
#include "cmd/kedgeutl/diff/diff_objects.h"
#include "cmd/kedgeutl/diff/diff_side.h"
#include <stdio.h>

#define TEXT(name, help)                                                                                               \
    {                                                                                                                  \
        name, 0, CLI_STRING, "", NULL, false, help                                                                     \
    }

const struct cli_flag commands_diff_flags[] = {
    TEXT("prefix", "compare only keys with this prefix"),
    {"values", 0, CLI_BOOL, "false", NULL, false, "print values too, and the changed fields of Kubernetes objects"},
    IDENTITY_FLAG,
    KUBERNETES_KEYS_FLAG,
    RESTORE_POINT_CHOICE_FLAGS,
    TEXT("cacert", "CA bundle for verifying a server's certificate (default: the system's CAs)"),
    TEXT("cert", "client certificate file for connecting to a server"),
    TEXT("key", "client key file for connecting to a server"),
    {"insecure-skip-tls-verify", 0, CLI_BOOL, "false", NULL, false, "skip verification of a server's certificate"},
    {"insecure-transport", 0, CLI_BOOL, "true", NULL, false, "connect to http:// servers without TLS"},
    TEXT("user", "username[:password] for a server (prompts if the password is not supplied)"),
    TEXT("password", "password for a server"),
    TEXT("auth-jwt-token", "JWT for a server, instead of a username and password"),
    {0},
};

const char commands_diff_about[] =
    "Shows which keys changed between two points in time. Each argument is a snapshot "
    "file, the directory or bucket of\n"
    "--backup-dir, or the URL of a kedge or etcd server. Append @REVISION to select an "
    "earlier revision. Backups and backup\n"
    "destinations also accept @TIME. A key counts as changed if its value differs. "
    "Values are shown only on request.\n\n"
    "A server can be a comma-separated list of URLs. The flags for certificates and logins default to "
    "kedgectl's variables,\n"
    "such as ETCDCTL_CACERT.\n\n"
    "    kedgeutl diff backup.db http://127.0.0.1:2379 --prefix=/registry/configmaps/\n"
    "    kedgeutl diff backup.db@918200 backup.db\n"
    "    kedgeutl diff /backups@2026-11-23T03:14:05Z http://127.0.0.1:2379";

enum change { SAME, CREATED, CHANGED, DELETED };

struct pair {
    struct diff_key *before, *after; /* NULL or marked deleted if the key is absent on that side */
};

static bool lives(const struct diff_key *key)
{
    return key != NULL && key->deleted == 0;
}

static const struct diff_key *if_live(const struct diff_key *key)
{
    return lives(key) ? key : NULL;
}

/* Compares values, not revisions: a key may be rewritten with the same value, and revisions differ between clusters. */
static enum change change_of(const struct pair *p)
{
    if (lives(p->before) != lives(p->after)) {
        return lives(p->after) ? CREATED : DELETED;
    }
    return lives(p->after) && memcmp(p->before->hash, p->after->hash, sizeof p->after->hash) != 0 ? CHANGED : SAME;
}

/* --- output ------------------------------------------------------------------------------------------------------- */

struct printing {
    struct buffer out;
    bool json, values;
    size_t counts[4];
    struct diff_objects objects;
};

static const char *const names[] = {"same", "created", "changed", "deleted"};

static const char *when(int64_t time_s, char text[BACKUP_TIME_BYTES])
{
    backup_time_rfc3339(time_s, text);
    return time_s == 0 ? "" : text;
}

/* Keys and values are escaped, but never cut: the difference may be at the end. */
static void print_stored(struct printing *p, struct bytes text)
{
    enum { ESCAPED_BYTE = 4 }; /* the length of \xff */
    escape_text(&p->out, text, text.len * ESCAPED_BYTE + ESCAPE_MIN);
}

static void print_line(struct printing *p, enum change change, const struct pair *pair, int64_t time_s)
{
    const struct diff_key *key = lives(pair->after) ? pair->after : pair->before;
    char time[BACKUP_TIME_BYTES];
    buffer_printf(&p->out, "%s  ", names[change]);
    print_stored(p, key->key);
    if (change == CREATED) {
        buffer_printf(&p->out, "  at %lld", (long long)key->created);
        if (key->changed != key->created) {
            buffer_printf(&p->out, ", last modified at %lld", (long long)key->changed);
        }
    } else if (change == CHANGED) {
        buffer_printf(&p->out, "  %lld -> %lld", (long long)pair->before->changed, (long long)key->changed);
    } else {
        buffer_printf(&p->out, "  last modified at %lld", (long long)key->changed);
        if (pair->after != NULL) {
            buffer_printf(&p->out, ", deleted at %lld", (long long)pair->after->deleted);
        }
    }
    buffer_printf(&p->out, "%s%s\n", time_s == 0 ? "" : "  ", when(time_s, time));
    if (!p->values || diff_objects_lines(&p->objects, &p->out, if_live(pair->before), if_live(pair->after))) {
        return;
    }
    for (int i = 0; i < 2; i++) {
        const struct diff_key *side = i == 0 ? pair->before : pair->after;
        if (lives(side)) {
            buffer_printf(&p->out, "%s ", i == 0 ? "-" : "+");
            print_stored(p, side->value);
            buffer_append(&p->out, "\n", 1);
        }
    }
}

static void json_side(struct printing *p, const char *name, const struct diff_key *key)
{
    if (!lives(key)) {
        return;
    }
    buffer_printf(&p->out, ",\"%s\":{\"create_revision\":%lld,\"mod_revision\":%lld,\"version\":%lld", name,
                  (long long)key->created, (long long)key->changed, (long long)key->version);
    if (p->values) {
        buffer_printf(&p->out, ",\"value\":");
        gojson_bytes(&p->out, key->value);
    }
    buffer_printf(&p->out, "}");
}

/* Keys and values are in base64, as in etcdctl. */
static void print_json(struct printing *p, enum change change, const struct pair *pair, int64_t time_s, bool first)
{
    buffer_printf(&p->out, "%s{\"change\":\"%s\",\"key\":", first ? "" : ",", names[change]);
    gojson_bytes(&p->out, (pair->before != NULL ? pair->before : pair->after)->key);
    json_side(p, "before", pair->before);
    json_side(p, "after", pair->after);
    if (p->values) {
        diff_objects_json(&p->objects, &p->out, if_live(pair->before), if_live(pair->after));
    }
    if (change == DELETED && pair->after != NULL) {
        buffer_printf(&p->out, ",\"deleted_revision\":%lld", (long long)pair->after->deleted);
    }
    if (time_s != 0) {
        char time[BACKUP_TIME_BYTES];
        buffer_printf(&p->out, ",\"time\":\"%s\"", when(time_s, time));
    }
    buffer_printf(&p->out, "}");
}

static void flush(struct printing *p)
{
    fwrite(p->out.data, 1, p->out.len, stdout);
    p->out.len = 0;
}

/* --- both sides, key by key --------------------------------------------------------------------------------------- */

static struct pair next_pair(const struct diff_side *a, const struct diff_side *b, size_t *i, size_t *j)
{
    int order = *i == a->count ? 1 : *j == b->count ? -1 : bytes_compare(a->keys[*i]->key, b->keys[*j]->key);
    struct pair pair = {order <= 0 ? a->keys[*i] : NULL, order >= 0 ? b->keys[*j] : NULL};
    *i += order <= 0;
    *j += order >= 0;
    return pair;
}

static void compare(struct printing *p, const struct diff_side *a, const struct diff_side *b)
{
    bool first = true;
    if (p->json) {
        buffer_printf(&p->out, "{\"from\":%lld,\"to\":%lld,\"changes\":[", (long long)a->revision,
                      (long long)b->revision);
    }
    for (size_t i = 0, j = 0; i < a->count || j < b->count;) {
        struct pair pair = next_pair(a, b, &i, &j);
        enum change change = change_of(&pair);
        int64_t time_s = change == SAME || pair.after == NULL ? 0 : diff_side_time(b, pair.after);
        p->counts[change]++;
        if (change != SAME && p->json) {
            print_json(p, change, &pair, time_s, first);
        } else if (change != SAME) {
            print_line(p, change, &pair, time_s);
        }
        first = first && change == SAME;
        if (p->out.len > 65536) {
            flush(p);
        }
    }
    if (p->json) {
        buffer_printf(&p->out, "]}\n");
    } else {
        buffer_printf(&p->out, "From revision %lld to %lld: %zu created, %zu changed, %zu deleted\n",
                      (long long)a->revision, (long long)b->revision, p->counts[CREATED], p->counts[CHANGED],
                      p->counts[DELETED]);
    }
    flush(p);
    buffer_free(&p->out);
}

int commands_diff(struct cli_call *call)
{
    struct diff_side before, after;
    enum print_format format;
    struct bytes prefix = bytes_str(cli_string(call, "prefix"));
    bool values = cli_bool(call, "values");
    if (call->arg_count != 2) {
        return cli_fail(
            CLI_BAD_ARGS,
            "diff requires two arguments: each is a snapshot file, a backup directory or bucket, or a server URL");
    }
    if (!values && cli_given(call, KUBERNETES_KEYS_FLAG_NAME)) {
        return cli_fail(CLI_BAD_ARGS, "--" KUBERNETES_KEYS_FLAG_NAME " requires --values");
    }
    struct printing printing = {.values = values};
    int status = formats_find(call, &format);
    if (status == CLI_OK && format != PRINT_JSON && format != PRINT_SIMPLE) {
        status = cli_fail(CLI_BAD_FEATURE, "diff supports only the output formats simple and json");
    }
    status = status != CLI_OK ? status : kubernetes_keys_find(call, &printing.objects.keys);
    status = status != CLI_OK ? status : diff_side_read(call, call->args[0], prefix, values, &before);
    status = status != CLI_OK ? status : diff_side_read(call, call->args[1], prefix, values, &after);
    if (status == CLI_OK) {
        printing.json = format == PRINT_JSON;
        compare(&printing, &before, &after);
    }
    if (printing.objects.keys != NULL && printing.objects.encrypted > 0) {
        return cli_fail(CLI_ERROR, "could not decrypt %zu of the changes", printing.objects.encrypted);
    }
    return status;
}

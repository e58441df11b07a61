/* Parses the input of txn: comparisons and operations. Words and quotes follow Go's Sscanf and strconv. */
#include "base/pb/pb_bytes.h"
#include "base/text/gotext.h"
#include "cmd/common/ops.h"
#include "cmd/common/session.h"
#include <ctype.h>

/* --- quoted strings ----------------------------------------------------------------------------------------------- */

/* Parses exactly `digits` digits in this base at *p. */
static bool read_digits(const char **p, int digits, uint32_t base, uint32_t *out)
{
    *out = 0;
    for (; digits > 0; digits--, (*p)++) {
        uint32_t digit = isdigit((unsigned char)**p)    ? (uint32_t)(**p - '0')
                         : isxdigit((unsigned char)**p) ? (uint32_t)(tolower((unsigned char)**p) - 'a' + 10)
                                                        : 99;
        if (digit >= base) {
            return false;
        }
        *out = *out * base + digit;
    }
    return true;
}

/* Parses the escape sequence after a backslash. */
static bool read_escape(const char **p, struct buffer *out)
{
    static const char named[] = "a\ab\bf\fn\nr\rt\tv\v\\\\\"\"";
    char c = *(*p)++;
    uint32_t value;
    for (const char *n = named; *n != '\0'; n += 2) {
        if (c == *n) {
            buffer_append(out, n + 1, 1);
            return true;
        }
    }
    if (c >= '0' && c <= '7') {
        (*p)--;
        c = 'o';
    }
    int digits = c == 'x' ? 2 : c == 'o' ? 3 : c == 'u' ? 4 : c == 'U' ? 8 : 0;
    if (digits == 0 || !read_digits(p, digits, c == 'o' ? 8 : 16, &value)) {
        return false;
    }
    if (c == 'u' || c == 'U') {
        if (value > 0x10ffff || (value >= 0xd800 && value < 0xe000)) {
            return false;
        }
        gotext_append_rune(out, value);
        return true;
    }
    uint8_t byte = (uint8_t)value;
    buffer_append(out, &byte, 1);
    return value <= 0xff;
}

static bool read_double_quoted(const char **p, struct buffer *out)
{
    for ((*p)++; **p != '"';) {
        if (**p == '\0' || **p == '\n') {
            return false;
        }
        if (**p != '\\') {
            buffer_append(out, (*p)++, 1);
            continue;
        }
        (*p)++;
        if (**p == '\0' || !read_escape(p, out)) {
            return false;
        }
    }
    (*p)++;
    return true;
}

bool ops_unquote(struct arena *arena, const char **cursor, struct bytes *out)
{
    struct buffer text = {0};
    bool good = false;
    if (**cursor == '"') {
        good = read_double_quoted(cursor, &text);
    } else if (**cursor == '`') {
        const char *end = strchr(*cursor + 1, '`');
        if (end != NULL) {
            buffer_append(&text, *cursor + 1, (size_t)(end - *cursor - 1));
            *cursor = end + 1;
            good = true;
        }
    }
    buffer_append(&text, "", 1); /* NUL-terminated, for use as a C string */
    *out = good ? arena_copy(arena, buffer_bytes(&text)) : (struct bytes){0};
    out->len -= good;
    buffer_free(&text);
    return good;
}

/* --- words -------------------------------------------------------------------------------------------------------- */

/* Returns the end of the quoted word at p, or NULL if the closing quote is missing. */
static const char *quoted_end(const char *p)
{
    char quote = *p;
    for (p++; *p != '\0'; p++) {
        if (*p == quote) {
            return p + 1;
        }
        if (quote == '"' && *p == '\\' && *++p == '\0') {
            return NULL;
        }
    }
    return NULL;
}

static void add_word(struct ops_words *words, const char *start, struct bytes text)
{
    words->starts[words->count] = start;
    words->bytes[words->count] = text;
    words->texts[words->count++] = (char *)(uintptr_t)text.data;
}

/* Returns a NUL-terminated copy. */
static struct bytes copy_word(struct arena *arena, const char *p, size_t len)
{
    return (struct bytes){(const uint8_t *)arena_printf(arena, "%.*s", (int)len, p), len};
}

const char *ops_split(struct arena *arena, const char *line, struct ops_words *out)
{
    size_t capacity = strlen(line) + 2;
    *out = (struct ops_words){.texts = arena_zalloc(arena, capacity * sizeof *out->texts),
                              .bytes = arena_zalloc(arena, capacity * sizeof *out->bytes),
                              .starts = arena_zalloc(arena, capacity * sizeof *out->starts)};
    for (const char *p = line; *p != '\0';) {
        const char *start = p, *end = *p == '"' || *p == '\'' ? quoted_end(p) : p + strcspn(p, " \t\n\v\f\r");
        struct bytes text;
        if (isspace((unsigned char)*p)) {
            p++;
            continue;
        }
        if (end == NULL) {
            return "invalid syntax: missing closing quote";
        }
        if (*p == '"') {
            if (!ops_unquote(arena, &p, &text)) {
                return "invalid syntax: unknown escape in double quotes; a backslash must be followed by n, t, \", \\, "
                       "x00, u00e4 or similar";
            }
        } else {
            bool quoted = *p == '\'';
            text = copy_word(arena, p + quoted, (size_t)(end - p) - 2 * quoted);
        }
        add_word(out, start, text);
        p = end;
    }
    return NULL;
}

/* --- comparisons -------------------------------------------------------------------------------------------------- */

struct parts {
    struct bytes key, value;
    const char *op, *rest; /* rest: the text after the value */
    int count;             /* how many of key, op and value were parsed */
};

static bool skip_spaces(const char **p)
{
    const char *start = *p;
    while (**p == ' ' || **p == '\t') {
        (*p)++;
    }
    return *p > start;
}

/* Parses the part of a comparison after the opening parenthesis: "key") op "value" */
static struct parts read_parts(struct arena *arena, const char *p)
{
    struct parts parts = {.op = "", .rest = "", .key = bytes_str(""), .value = bytes_str("")};
    struct bytes text;
    skip_spaces(&p);
    if (!ops_unquote(arena, &p, &text)) {
        return parts;
    }
    parts.key = text;
    parts.count = 1;
    if (*p++ != ')' || !skip_spaces(&p) || *p == '\0') {
        return parts;
    }
    size_t len = strcspn(p, " \t\n\v\f\r");
    parts.op = arena_printf(arena, "%.*s", (int)len, p);
    parts.count = 2;
    p += len;
    if (skip_spaces(&p) && ops_unquote(arena, &p, &text)) {
        parts.value = text;
        parts.rest = p;
        parts.count = 3;
    }
    return parts;
}

static bool find_target(const char *name, Etcdserverpb__Compare *out)
{
    static const struct {
        const char *name;
        Etcdserverpb__Compare__CompareTarget target;
        Etcdserverpb__Compare__TargetUnionCase field;
    } targets[] = {
#define TARGET(name, t) {name, ETCDSERVERPB__COMPARE__COMPARE_TARGET__##t, ETCDSERVERPB__COMPARE__TARGET_UNION_##t}
#define TARGET2(name, t, f)                                                                                            \
    {                                                                                                                  \
        name, ETCDSERVERPB__COMPARE__COMPARE_TARGET__##t, ETCDSERVERPB__COMPARE__TARGET_UNION_##f                      \
    }
        TARGET("ver", VERSION),
        TARGET("version", VERSION),
        TARGET2("c", CREATE, CREATE_REVISION),
        TARGET2("create", CREATE, CREATE_REVISION),
        TARGET2("m", MOD, MOD_REVISION),
        TARGET2("mod", MOD, MOD_REVISION),
        TARGET("val", VALUE),
        TARGET("value", VALUE),
        TARGET("lease", LEASE),
    };
    for (size_t i = 0; i < sizeof targets / sizeof targets[0]; i++) {
        if (strcmp(targets[i].name, name) == 0) {
            out->target = targets[i].target;
            out->target_union_case = targets[i].field;
            return true;
        }
    }
    return false;
}

static bool find_result(const char *op, Etcdserverpb__Compare *out)
{
    static const char *const ops[] = {"=", ">", "<", "!="};
    for (int i = 0; i < 4; i++) {
        if (strcmp(ops[i], op) == 0) {
            out->result = (Etcdserverpb__Compare__CompareResult)i;
            return true;
        }
    }
    return false;
}

#define FORM "; expected the form mod(\"key\") > \"0\""

int ops_compare(struct arena *arena, const char *line, Etcdserverpb__Compare *out)
{
    const char *paren = strchr(line, '(');
    etcdserverpb__compare__init(out);
    if (paren == NULL) {
        return cli_fail(CLI_INVALID_INPUT, "malformed comparison: %s" FORM, line);
    }
    const char *target = arena_printf(arena, "%.*s", (int)(paren - line), line);
    struct parts parts = read_parts(arena, paren + 1);
    if (parts.count < 3) {
        return cli_fail(CLI_INVALID_INPUT, "malformed comparison: %s; got %s(%s) %s %s" FORM, line, target,
                        gotext_quoted_bytes(arena, parts.key), parts.op, gotext_quoted_bytes(arena, parts.value));
    }
    /* An unescaped quote in the value has ended it early. */
    if (strchr(parts.rest, '"') != NULL) {
        return cli_fail(CLI_INVALID_INPUT,
                        "malformed comparison: %s; the value ends before %s (escape quotes in the value as \\\")", line,
                        parts.rest);
    }
    if (!find_target(target, out)) {
        return cli_fail(CLI_INVALID_INPUT, "malformed comparison: %s (unknown target %s)", line, target);
    }
    if (!find_result(parts.op, out)) {
        return cli_fail(CLI_INVALID_INPUT, "malformed comparison: %s (unknown operator %s)", line, parts.op);
    }
    out->key = pb_binary(parts.key);
    if (out->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE) {
        out->value = pb_binary(parts.value);
        return 0;
    }
    /* Leases are written in hexadecimal wherever a user gives one. */
    int base = out->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE ? 16 : 10;
    if (gotext_int(arena, (const char *)parts.value.data, base, 64, &out->version) != NULL) {
        return cli_fail(CLI_INVALID_INPUT, "invalid txn compare request: %s", line);
    }
    return 0;
}

/* --- operations --------------------------------------------------------------------------------------------------- */

static int fill_request(struct cli_call *call, Etcdserverpb__RequestOp *out)
{
    const char *name = call->command->path;
    if (strcmp(name, "put") == 0) {
        out->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
        out->request_put = arena_zalloc(&call->arena, sizeof *out->request_put);
        return ops_put(call, NULL, out->request_put);
    }
    if (strcmp(name, "get") == 0) {
        out->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
        out->request_range = arena_zalloc(&call->arena, sizeof *out->request_range);
        return ops_get(call, out->request_range);
    }
    out->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    out->request_delete_range = arena_zalloc(&call->arena, sizeof *out->request_delete_range);
    return ops_delete(call, out->request_delete_range);
}

/* Finds put, get or del by its name or a prefix of it. */
static const struct cli_command *find_operation(const struct cli_program *program, const char *word)
{
    static const char *const names[] = {"put", "get", "del"};
    for (int i = 0; i < 3; i++) {
        if (*word != '\0' && strncmp(names[i], word, strlen(word)) == 0) {
            return cli_find(program, names[i]);
        }
    }
    return NULL;
}

/* Suggests the line with everything from `last` on quoted as one value. Returns NULL if that part has flags. */
static const char *with_quotes(struct arena *arena, const char *line, const struct ops_words *words, const char *last)
{
    int i = 0;
    while (words->texts[i] != last) {
        i++;
    }
    const char *value = words->starts[i];
    for (; i < words->count; i++) {
        if (*words->starts[i] == '-') {
            return NULL;
        }
    }
    const char *quote = strchr(value, '\'') == NULL ? "'" : "";
    return arena_printf(arena, "%.*s%s%s%s", (int)(value - line), line, quote,
                        *quote == '\0' ? gotext_quoted(arena, value) : value, quote);
}

static int check_count(const struct cli_call *one, struct arena *arena, const char *line, const struct ops_words *words)
{
    if (one->arg_count <= 2) {
        return 0;
    }
    const char *right = with_quotes(arena, line, words, one->args[1]);
    return cli_fail(CLI_INVALID_INPUT, "too many arguments: %s (quote arguments that contain spaces%s%s)", line,
                    right == NULL ? "" : ": ", right == NULL ? "" : right);
}

int ops_request(struct cli_call *call, const char *line, Etcdserverpb__RequestOp *out)
{
    struct cli_program own_flags = *call->program; /* a line has the flags of its operation, not the program's */
    struct cli_call one = {.program = &own_flags, .env = call->env};
    struct ops_words words;
    const char *error = ops_split(&call->arena, line, &words);
    own_flags.globals = NULL;
    etcdserverpb__request_op__init(out);
    if (error != NULL) {
        return cli_fail(CLI_INVALID_INPUT, "%s", error);
    }
    if (words.count < 2) {
        return cli_fail(CLI_INVALID_INPUT, "invalid txn compare request: %s", line);
    }
    const struct cli_command *command = find_operation(call->program, words.texts[0]);
    if (command == NULL) {
        return cli_fail(CLI_INVALID_INPUT, "invalid txn request: %s (put, get or del)", line);
    }
    one.arena = call->arena; /* borrow the arena, so that the request outlives this call */
    one.words = words.bytes;
    one.word_count = words.count;
    int status = cli_parse(&one, command, words.count - 1, words.texts + 1, &error)
                     ? check_count(&one, &one.arena, line, &words)
                     : cli_fail(CLI_INVALID_INPUT, "invalid txn request: %s (%s)", line, error);
    status = status != 0 ? status : fill_request(&one, out);
    call->arena = one.arena;
    return status;
}

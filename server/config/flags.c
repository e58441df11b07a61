/* Parses flags from the command line, as Go's flag package does. Also prints the usage and help texts. */
#include "server/config/flags.h"
#include "base/cli/wrap.h"
#include "base/text/gotext.h"
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

static const size_t NONE = (size_t)-1;

static size_t find_place(const char *name, size_t len)
{
    for (size_t i = 0; i < flag_count; i++) {
        if (strlen(flag_table[i].name) == len && memcmp(flag_table[i].name, name, len) == 0) {
            return i;
        }
    }
    return NONE;
}

const struct flag_info *flags_find(const char *name, size_t len)
{
    size_t place = find_place(name, len);
    return place == NONE ? NULL : &flag_table[place];
}

const char *flags_variable(struct arena *arena, const struct flag_info *flag)
{
    char *name = arena_printf(arena, "%s_%s", flag->state == FLAG_OWN ? "KEDGE" : "ETCD", flag->name);
    for (char *p = name; *p != '\0'; p++) {
        *p = *p == '-' ? '_' : (char)toupper((unsigned char)*p);
    }
    return name;
}

bool flags_was_given(const struct flags_given *given, const char *name)
{
    return given->set[find_place(name, strlen(name))];
}

const char *flags_report(const struct flags_given *given, const char *error)
{
    if (error == NULL || !given->keep_going) {
        return error;
    }
    log_error(error);
    return NULL;
}

/* --- command line ------------------------------------------------------------------------------------------------- */

static int refuse(struct config *c, const char *error)
{
    struct buffer usage = {0};
    char *message = arena_printf(&c->arena, "%s", error);
    flags_hide_in_text(message);
    flags_print_usage(&usage);
    fprintf(stderr, "%s\n%.*s", message, (int)usage.len, (const char *)usage.data);
    buffer_free(&usage);
    return 2;
}

/* Returns NULL if `error` is NULL. */
static const char *invalid_value(struct config *c, const char *name, const char *value, const char *error)
{
    return error == NULL ? NULL
                         : arena_printf(&c->arena, "invalid value %s for flag -%s: %s", gotext_quoted(&c->arena, value),
                                        name, error);
}

static const char *set_given(struct config *c, const struct flag_info *flag, const char *value)
{
    const char *error = flags_set(c, flag, value);
    if (error != NULL && flag->type == FLAG_BOOL) {
        return arena_printf(&c->arena, "invalid boolean value %s for -%s: %s", gotext_quoted(&c->arena, value),
                            flag->name, error);
    }
    return invalid_value(c, flag->name, value, error);
}

/* Returns the flag's value, from after "=" or from the next argument, or NULL. A bool without "=" is true. */
static const char *value_at(int argc, char **argv, int *at, const char *equals, bool truth)
{
    if (*equals == '=') {
        return equals + 1;
    }
    return truth ? "true" : *at + 1 < argc ? argv[++*at] : NULL;
}

/* Parses the flag at argv[*at], and advances *at if the value is the next argument. Returns NULL or the error. */
static const char *parse_one(struct config *c, int argc, char **argv, int *at, struct flags_given *given)
{
    const char *name = argv[*at] + 1, *prefix = "";
    name += *name == '-';
    size_t len = strcspn(name, "=");
    if (len == 0 || *name == '-') {
        return arena_printf(&c->arena, "bad flag syntax: %s", argv[*at]);
    }
    const struct flag_info *flag = flags_find(name, len);
    const struct flag_info *old = flag == NULL ? flags_find_old(name, len, &prefix) : NULL;
    if (flag == NULL && old == NULL) {
        given->help = (len == 4 && memcmp(name, "help", 4) == 0) || (len == 1 && *name == 'h');
        return given->help ? NULL : arena_printf(&c->arena, "flag provided but not defined: -%.*s", (int)len, name);
    }
    enum flag_type type = old != NULL ? old->type : flag->type;
    const char *value =
        value_at(argc, argv, at, name + len, type == FLAG_BOOL || type == FLAG_IGNORED || *prefix != '\0');
    const char *full_name = arena_printf(&c->arena, "%.*s", (int)len, name);
    if (value == NULL) {
        return arena_printf(&c->arena, "flag needs an argument: -%s", full_name);
    }
    if (old != NULL) {
        return invalid_value(c, full_name, value, flags_set_old(c, given, full_name, value, true));
    }
    given->set[flag - flag_table] = true;
    given->values[flag - flag_table] = value;
    given->empty_encryption |= flag->field == offsetof(struct config, backup_encrypt) && *value == '\0';
    return set_given(c, flag, value);
}

int flags_parse(struct config *c, int argc, char **argv, struct flags_given *given, const char **error)
{
    given->values = arena_zalloc(&c->arena, flag_count * sizeof *given->values);
    for (int at = 1; at < argc && !given->help; at++) {
        const char *arg = argv[at];
        if (strcmp(arg, "--") == 0) {
            at++;
        } else if (arg[0] == '-' && arg[1] != '\0') {
            const char *wrong = flags_report(given, parse_one(c, argc, argv, &at, given));
            if (wrong != NULL) {
                return refuse(c, wrong);
            }
            continue;
        }
        if (at < argc) {
            *error = arena_printf(&c->arena, "%s is not a valid flag%s", gotext_quoted(&c->arena, argv[at]),
                                  strcmp(argv[at - 1], "=") == 0 ? " (do not put spaces around the = of a flag)" : "");
            if ((*error = flags_report(given, *error)) != NULL) {
                return 1;
            }
        }
    }
    return 0;
}

struct string_list flags_parse_all(struct config *c, int argc, char **argv, struct flags_given *given)
{
    struct string_list errors = {.items = arena_alloc(&c->arena, ((size_t)argc + 1) * sizeof *errors.items)};
    given->values = arena_zalloc(&c->arena, flag_count * sizeof *given->values);
    for (int at = 1; at < argc; at++) {
        /* etcd has started with these arguments, so one that is not a flag is the value of an unknown flag. */
        bool is_flag = argv[at][0] == '-' && argv[at][1] != '\0' && strcmp(argv[at], "--") != 0;
        const char *error = is_flag ? parse_one(c, argc, argv, &at, given) : NULL;
        if (error != NULL) {
            errors.items[errors.count++] = error;
        }
    }
    return errors;
}

/* --- usage -------------------------------------------------------------------------------------------------------- */

void flags_print_usage(struct buffer *out)
{
    buffer_printf(out, "Usage:\n\n"
                       "  kedge [flags]\n"
                       "    Start a member.\n\n"
                       "  kedge --check-config [flags]\n"
                       "    Check the configuration without starting or changing anything.\n\n"
                       "  kedge --version\n"
                       "    Show the version.\n\n"
                       "  kedge gateway start [flags]\n"
                       "    Start a TCP proxy in front of a cluster.\n\n"
                       "  kedge grpc-proxy start [flags]\n"
                       "    Start a gRPC proxy in front of a cluster.\n\n"
                       "  kedge -h | --help\n"
                       "    Show all flags.\n");
}

static void print_help_of(struct buffer *out, const struct flag_info *flag)
{
    buffer_printf(out, "  --%s '%s'\n    ", flag->name, flag->preset);
    wrap_words(out, flag->help == NULL ? "" : flag->help, 4, 4);
    buffer_printf(out, "\n");
}

void flags_print_help(struct buffer *out)
{
    const char *section = NULL;
    for (size_t i = 0; i < flag_count; i++) {
        const struct flag_info *flag = &flag_table[i];
        if (flag->section == NULL) {
            continue;
        }
        if (section != flag->section) {
            section = flag->section;
            buffer_printf(out, "\n%s:\n", section);
        }
        print_help_of(out, flag);
    }
}

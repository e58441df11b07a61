/* Rebuilds the command from its parsed flags and arguments, because only those show which words are secret. */
#include "cmd/files/restore_advice.h"

#include "base/text/gotext.h"
#include "base/text/redact.h"
#include "base/text/rfc3339.h"
#include "base/text/shell.h"
#include <inttypes.h>

static const char *add_word(struct arena *arena, const char *line, const char *word)
{
    return arena_printf(arena, "%s %s", line, shell_quote(arena, word));
}

static const char *add_flag(struct arena *arena, const char *line, const struct cli_value *value)
{
    const char *name = value->flag->name;
    if (value->flag->type == CLI_BOOL && value->truth) {
        return arena_printf(arena, "%s --%s", line, name);
    }
    const char *text = redact_flag(arena, name, value->text);
    if (value->flag->type == CLI_STRINGS) { /* a list may be repeated, and `text` is only its last part */
        text = "";
        for (size_t i = 0; i < value->item_count; i++) {
            text = arena_printf(arena, "%s%s%s", text, i > 0 ? "," : "", redact_url(arena, value->items[i]));
        }
    }
    return arena_printf(arena, "%s --%s=%s", line, name, shell_quote(arena, text));
}

/* Returns the "@REVISION" or "@TIME" at the end of an argument, or "". redact_url would take it for a host. */
static const char *point_of(struct arena *arena, const char *argument)
{
    const char *at = strrchr(argument, '@');
    int64_t ignored;
    if (at != NULL &&
        (gotext_int(arena, at + 1, 10, 64, &ignored) == NULL || rfc3339_parse_seconds(at + 1, &ignored))) {
        return at;
    }
    return "";
}

/* An argument of diff can be a list of URLs, and can end with a point. */
static const char *redact_side(struct arena *arena, const char *argument)
{
    const char *point = point_of(arena, argument), *shown = "";
    const char *rest = arena_printf(arena, "%.*s", (int)(strlen(argument) - strlen(point)), argument);
    for (const char *comma; (comma = strstr(rest, ",http")) != NULL; rest = comma + 1) {
        const char *url = arena_printf(arena, "%.*s", (int)(comma - rest), rest);
        shown = arena_printf(arena, "%s%s,", shown, redact_url(arena, url));
    }
    return arena_printf(arena, "%s%s%s", shown, redact_url(arena, rest), point);
}

static const char *command_with(struct cli_call *call, uint64_t lineage)
{
    struct arena *arena = &call->arena;
    const bool is_diff = strcmp(call->command->path, "diff") == 0;
    const char *flags = "", *arguments = "";
    bool has_dash = false;
    for (size_t i = 0; i < call->value_count; i++) {
        if (call->values[i].given) {
            flags = add_flag(arena, flags, &call->values[i]);
        }
    }
    flags = arena_printf(arena, "%s --lineage=%" PRIx64, flags, lineage);
    for (int i = 0; i < call->arg_count; i++) {
        const char *argument = call->args[i];
        has_dash |= *argument == '-';
        arguments = add_word(arena, arguments, is_diff ? redact_side(arena, argument) : redact_url(arena, argument));
    }
    const char *start = arena_printf(arena, "%s %s", shell_quote(arena, call->all[0]), call->command->path);
    if (has_dash) {
        return arena_printf(arena, "%s%s --%s", start, flags, arguments);
    }
    return arena_printf(arena, "%s%s%s", start, arguments, flags);
}

const char *restore_advice(struct cli_call *call, const struct restore_point *past)
{
    /* One --lineage serves both sides of a diff, and only the last lineage leads back to all the others. */
    const struct backup_restore_goal aim = past->beside_destination ? (struct backup_restore_goal){0} : past->aim;
    const char *advice;
    const uint64_t lineage = backup_recommend(&call->arena, &past->destination.catalog, aim, &advice);
    if (lineage == 0) {
        return "";
    }
    const char *command = command_with(call, lineage);
    const char *secrets = strstr(command, REDACTED) != NULL ? "put your secrets in place of " REDACTED " and " : "";
    /* Without its redirection, the first prints Secrets, and the second waits for a key. */
    const bool is_redirected = strstr(command, " --script") != NULL || strstr(command, " --identity=-") != NULL;
    return arena_printf(&call->arena, "\n%s\n%sTo use it, %srun:\n  %s", advice,
                        is_redirected ? "The command below needs the same host and redirections as yours.\n" : "",
                        secrets, command);
}

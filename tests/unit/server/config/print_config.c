/* For tests/interop/config: reads each configuration file in the arguments as the server does, and prints one line of
 * tab-separated NAME=QUOTED pairs for it. The line has every setting, or only "refused". */
#include "base/text/gotext.h"
#include "server/config/file_keys.h"
#include <inttypes.h>
#include <stdio.h>

static const char *value_of(struct config *c, const struct flag_info *flag)
{
    const void *field = (const char *)c + flag->field;
    const struct string_list *list = field;
    switch (flag->type) {
    case FLAG_BOOL:
        return *(const bool *)field ? "true" : "false";
    case FLAG_INT:
    case FLAG_DURATION:
        return arena_printf(&c->arena, "%" PRId64, *(const int64_t *)field);
    case FLAG_UINT:
    case FLAG_UINT32:
        return arena_printf(&c->arena, "%" PRIu64, *(const uint64_t *)field);
    case FLAG_URLS:
        return url_list_text(&c->arena, field);
    case FLAG_ORIGINS:
    case FLAG_STRINGS:
        return gotext_quoted_list(&c->arena, list->items,
                                  list->count == 1 && *list->items[0] == '\0' ? 0 : list->count);
    default:
        return *(const char *const *)field;
    }
}

static void print_flag(struct config *c, const struct flag_info *flag)
{
    printf("\t%s=%s", file_keys_path(flag), gotext_quoted(&c->arena, value_of(c, flag)));
}

/* The values are taken before config_load fills in the defaults that etcd fills in only when it starts. */
static void print_values(const char *path)
{
    struct config c = {0};
    struct flags_given given = {.file = true, .set = arena_zalloc(&c.arena, flag_count)};
    flags_set_defaults(&c, true);
    flags_from_file(&c, path, &given);
    for (size_t i = 0; i < flag_count; i++) {
        if (flag_table[i].state == FLAG_WORKS && flag_table[i].type != FLAG_GATES) {
            print_flag(&c, &flag_table[i]);
        }
    }
    print_flag(&c, &file_keys_client_allowed_cn);
    for (int i = 0; i < GATE_COUNT; i++) {
        printf("\t%s=\"%s\"", gates_table[i].name, gates_on(&c.gates, i) ? "true" : "false");
    }
    config_free(&c);
}

int main(int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        struct config c;
        if (config_load(&c, 3, (char *[]){"kedge", "--config-file", argv[i], NULL}, (char *[]){NULL}) == CONFIG_SERVE) {
            print_values(argv[i]);
        } else {
            printf("refused=\"true\"");
        }
        printf("\n");
        config_free(&c);
    }
    return 0;
}

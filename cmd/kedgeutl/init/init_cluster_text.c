/* Formats a new cluster.yaml, and changes the members in an existing one without touching its other lines. */
#include "cmd/kedgeutl/init/init_config.h"

#include "base/buffer_move.h"

static void print_path(struct arena *arena, struct buffer *out, const char *key, const char *path, const char *preset)
{
    if (strcmp(path, preset) != 0) {
        buffer_printf(out, "%s: %s\n", key, init_yaml_word(arena, path));
    }
}

static void print_member(struct arena *arena, struct buffer *out, const struct init_cluster *cluster,
                         const struct init_member *member)
{
    struct buffer own = {0};
    print_path(arena, &own, "    config-dir", member->config_dir, cluster->config_dir);
    print_path(arena, &own, "    extra-cas", member->extra_cas, cluster->extra_cas);
    if (member->own.count > 0) {
        buffer_printf(&own, "    settings:\n%s", init_settings_format(arena, &member->own, 6, INIT_AS_WRITTEN));
    }
    const char *more = buffer_move_text(&own, arena);
    buffer_printf(out, "  %s:%s %s\n%s", init_yaml_word(arena, member->name),
                  *more == '\0' ? "" : "\n    address:", init_yaml_word(arena, init_member_address(arena, member)),
                  more);
}

const char *init_cluster_format(struct arena *arena, const struct init_cluster *cluster)
{
    struct buffer out = {0};
    buffer_printf(&out, "# After you edit this file, run: kedgeutl init DIRECTORY --update\nmembers:\n");
    for (size_t i = 0; i < cluster->members.count; i++) {
        print_member(arena, &out, cluster, &cluster->members.items[i]);
    }
    buffer_printf(&out, "\n# Each client gets a certificate. Removing a name does not revoke it.\nclients: [");
    for (size_t i = 0; i < cluster->client_count; i++) {
        buffer_printf(&out, "%s%s", i == 0 ? "" : ", ", init_yaml_word(arena, cluster->clients[i].name));
    }
    buffer_printf(&out, "]\ncert-days: %d\n", cluster->cert_days);
    print_path(arena, &out, "config-dir", cluster->config_dir, "");
    print_path(arena, &out, "extra-cas", cluster->extra_cas, "");
    struct init_settings others = {0}, token = {0};
    for (size_t i = 0; i < cluster->settings.count; i++) {
        const struct init_setting *setting = &cluster->settings.items[i];
        init_settings_put(arena, strcmp(setting->path, INIT_TOKEN) == 0 ? &token : &others, *setting);
    }
    buffer_printf(
        &out,
        "\n# `man kedge` describes the settings. backup-dir turns on encrypted hourly backups and the WAL archive.\n"
        "settings:\n%s",
        init_settings_format(arena, &others, 2, INIT_AS_WRITTEN));
    if (init_settings_find(&others, "auto-compaction-retention") == NULL) {
        buffer_printf(&out, "  # Kubernetes compacts the history itself. With other clients, uncomment this.\n"
                            "  #auto-compaction-retention: 1h\n");
    }
    buffer_printf(&out, "%s", init_settings_format(arena, &token, 2, INIT_FOR_SERVER));
    return buffer_move_text(&out, arena);
}

/* --- changing the members ----------------------------------------------------------------------------------------- */

static const char *next_line(const char *line)
{
    line += strcspn(line, "\n");
    return line + (*line == '\n');
}

static const char *line_at(const char *text, size_t number)
{
    while (--number > 0) {
        text = next_line(text);
    }
    return text;
}

/* The end of a line and of those that are indented under it. */
static const char *end_of_entry(const char *first)
{
    const char *end = next_line(first);
    for (const char *line = end; *line != '\0'; line = next_line(line)) {
        const size_t indent = strspn(line, " ");
        if (strchr("#\r\n", line[indent]) != NULL) {
            continue;
        }
        if (indent <= strspn(first, " ") && line[indent] != '}') {
            break;
        }
        end = next_line(line);
    }
    return end;
}

const char *init_cluster_insert(struct arena *arena, const char *text, const struct init_member *after,
                                const struct init_member *member)
{
    const char *line = line_at(text, after->line), *end = end_of_entry(line);
    const char *newline = strstr(text, "\r\n") != NULL ? "\r\n" : "\n";
    return arena_printf(arena, "%.*s%s%*s%s: %s%s%s", (int)(end - text), text,
                        end > text && end[-1] == '\n' ? "" : newline, (int)strspn(line, " "), "",
                        init_yaml_word(arena, member->name), init_yaml_word(arena, init_member_address(arena, member)),
                        newline, end);
}

const char *init_cluster_comment_out(struct arena *arena, const char *text, const struct init_member *member)
{
    struct buffer out = {0};
    const char *line = line_at(text, member->line), *end = end_of_entry(line);
    buffer_printf(&out, "%.*s", (int)(line - text), text);
    for (; line < end; line = next_line(line)) {
        buffer_printf(&out, "#%.*s", (int)(next_line(line) - line), line);
    }
    buffer_printf(&out, "%s", end);
    return buffer_move_text(&out, arena);
}

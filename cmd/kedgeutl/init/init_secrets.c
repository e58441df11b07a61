/* Keeps the directory's secrets out of git, and from the machine's other users. */
#include "base/buffer_move.h"
#include "base/text/shell.h"
#include "cmd/kedgeutl/init/init.h"
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <spawn.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define IGNORE_FILE ".gitignore"

/* The names of the secrets, and of the copies that editors and people make of them. */
static const char *const secrets[] = {"*.key", "*.key.*", "*.key~", "*kedge.env*", "*" INIT_BACKUP_KEY "*"};
/* What depends on the machine or the release, and temporary files. Many repositories ignore certificates, but every
 * clone needs these. */
static const char *const other_lines[] = {"**/" INIT_ADMIN "/env", INIT_STEPS_FILE, ".staging/", "*.kedge-staging",
                                          "!*.crt"};

#define COUNT(array) (sizeof(array) / sizeof(array)[0])

/* --- .gitignore --------------------------------------------------------------------------------------------------- */

static void add_missing_lines(struct init *init, const char *text, const char *const *lines, size_t count,
                              struct buffer *out)
{
    const char *all = arena_printf(init->arena, "\n%s\n", text);
    for (size_t i = 0; i < count; i++) {
        if (strstr(all, arena_printf(init->arena, "\n%s\n", lines[i])) == NULL &&
            strstr(all, arena_printf(init->arena, "\n%s\r\n", lines[i])) == NULL) {
            buffer_printf(out, "%s\n", lines[i]);
        }
    }
}

/* The operator's lines come last, so they win. */
void init_secrets_ignore(struct init *init)
{
    const char *found = init_tree_read(&init->tree, ".", IGNORE_FILE), *text = found == NULL ? "" : found;
    struct buffer missing = {0};
    add_missing_lines(init, text, secrets, COUNT(secrets), &missing);
    add_missing_lines(init, text, other_lines, COUNT(other_lines), &missing);
    const char *lines = buffer_move_text(&missing, init->arena);
    if (*lines != '\0') {
        init_tree_add(&init->tree, ".", IGNORE_FILE, INIT_PUBLIC,
                      arena_printf(init->arena,
                                   "# Written by `kedgeutl init`: the secrets, and the files that differ between "
                                   "machines.\n%s%s%s",
                                   lines, *text == '\0' ? "" : "\n", text));
    }
}

/* --- git ---------------------------------------------------------------------------------------------------------- */

/* Returns the standard output; "" if the program is missing. */
static const char *output_of(struct arena *arena, const char *const *argv)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return "";
    }
    pid_t child;
    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
    posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
    const bool started = posix_spawnp(&child, argv[0], &actions, NULL, (char *const *)argv, environ) == 0;
    posix_spawn_file_actions_destroy(&actions);
    close(ends[1]);
    struct buffer output = {0};
    char part[4096];
    for (ssize_t len; (len = read(ends[0], part, sizeof part)) > 0;) {
        buffer_append(&output, part, (size_t)len);
    }
    close(ends[0]);
    if (started) {
        waitpid(child, NULL, 0);
    }
    return buffer_move_text(&output, arena);
}

void init_secrets_ask_git(struct init *init)
{
    const char *const argv[] = {"git", "-C", init->absolute, "ls-files", NULL};
    init->in_git = *output_of(init->arena, argv) != '\0';
}

static bool is_secret(const char *path)
{
    const char *slash = strrchr(path, '/'), *name = slash == NULL ? path : slash + 1;
    for (size_t i = 0; i < COUNT(secrets); i++) {
        if (fnmatch(secrets[i], name, 0) == 0) {
            return true;
        }
    }
    return false;
}

/* .gitignore has no effect on a file that git already tracks. */
static void warn_of_tracked_files(struct init *init)
{
    const char *rules = arena_printf(init->arena, "%s/" IGNORE_FILE, init->absolute);
    const char *const argv[] = {"git", "-C", init->absolute, "ls-files", "--cached", "--ignored", "-X", rules, NULL};
    char *rest = arena_printf(init->arena, "%s", output_of(init->arena, argv));
    const char *example = NULL;
    bool has_secret = false;
    for (const char *path; !has_secret && (path = strsep(&rest, "\n")) != NULL && *path != '\0';) {
        has_secret = is_secret(path);
        example = path;
    }
    if (example == NULL) {
        return;
    }
    init_note(init,
              "Warning: git tracks files that " IGNORE_FILE " leaves out, such as %s/%s. Run this, and commit:\n"
              "  (cd %s && git ls-files -ciz --exclude-standard | xargs -0 git rm -q --cached)\n"
              "  Other clones lose these files with their next pull.%s",
              init->root, example, shell_quote(init->arena, init->root),
              has_secret ? " The secrets stay in git's history, so if anyone else can read it,\n  rotate the CA, and "
                           "replace the backup key and the credentials in kedge.env."
                         : "");
}

static void warn_of_passwords(struct init *init, const struct init_settings *settings)
{
    for (size_t i = 0; i < settings->count; i++) {
        const struct init_settings one = {&settings->items[i], 1};
        if (strcmp(init_settings_format(init->arena, &one, 0, INIT_AS_WRITTEN),
                   init_settings_format(init->arena, &one, 0, INIT_WITHOUT_SECRETS)) != 0) {
            init_note(init,
                      "Warning: %s in line %zu of " INIT_CLUSTER_FILE " has a password, and " IGNORE_FILE
                      " does not leave out that file or kedge.yaml.\n  Remove the setting before you commit.",
                      one.items->path, one.items->line);
        }
    }
}

bool init_secrets_come_separately(const struct init *init)
{
    return init->in_git || (init->dry_run && init_rotation_member_ca(&init->rotation)->key == NULL);
}

void init_secrets_note_missing(struct init *init, const char *directory, const char *name)
{
    init->missing_secrets =
        arena_printf(init->arena, "%s  %s/%s/%s\n", init->missing_secrets, init->root, directory, name);
}

/* --- modes -------------------------------------------------------------------------------------------------------- */

/* git keeps no modes, and neither do many ways to copy a directory. */
static void repair_modes(struct init *init)
{
    const char *example = NULL;
    for (const char **each = init_tree_find(&init->tree, "*"); *each != NULL; each++) {
        const char *path = arena_printf(init->arena, "%s/%s", init->root, *each);
        struct stat status;
        if (!is_secret(path) || stat(path, &status) != 0 || (status.st_mode & (S_IRWXG | S_IRWXO)) == 0) {
            continue;
        }
        if (!init->dry_run && chmod(path, status.st_mode & S_IRWXU) != 0) {
            init_note(init, "Warning: other users can read %s, and chmod failed: %s.", path, strerror(errno));
        } else {
            example = path;
        }
    }
    if (example != NULL) {
        init_note(init, "Other users %s read secrets such as %s. %s", init->dry_run ? "can" : "could", example,
                  init->dry_run ? "--update would make them private." : "They are private now.");
    }
}

static void announce_new_secrets(struct init *init)
{
    for (const struct init_file *file = init->tree.files; file != NULL && !init->dry_run; file = file->next) {
        if (file->text != NULL && is_secret(file->path)) {
            init_note(init, "%s has new secrets, which git leaves out. Share them with the other administrators.",
                      init->root);
            return;
        }
    }
}

void init_secrets_protect(struct init *init)
{
    repair_modes(init);
    if (init->in_git) {
        announce_new_secrets(init);
        warn_of_tracked_files(init);
    }
    warn_of_passwords(init, &init->cluster.settings);
    for (size_t i = 0; i < init->cluster.members.count; i++) {
        warn_of_passwords(init, &init->cluster.members.items[i].own);
    }
}

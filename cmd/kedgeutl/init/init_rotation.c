/* Moves the directory of `kedgeutl init` through the stages of a CA rotation. */
#include "cmd/kedgeutl/init/init_rotation.h"

#include "base/os/atomic_file.h"
#include "base/text/shell.h"
#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

const char *init_stage_name(enum init_stage stage)
{
    static const char *const names[] = {"", "trust", "clients", "members", "drop"};
    return names[stage];
}

enum init_stage init_stage_parse(const char *name)
{
    enum init_stage stage = INIT_STAGE_DROP;
    while (stage != INIT_STAGE_NONE && strcmp(name, init_stage_name(stage)) != 0) {
        stage--;
    }
    return stage;
}

static const char *path_of(const struct init_rotation *r, const char *name)
{
    return arena_printf(r->arena, "%s/%s", r->root, name);
}

static const char *new_ca_path(const struct init_rotation *r, enum init_stage stage)
{
    return arena_printf(r->arena, "%s/" INIT_NEW_CA "%s", r->root, init_stage_name(stage));
}

static const char *command_for(const struct init_rotation *r, enum init_stage stage)
{
    return arena_printf(r->arena, "kedgeutl init %s --rotate-ca %s", shell_quote(r->arena, r->root),
                        init_stage_name(stage));
}

/* --- the CAs of a stage ------------------------------------------------------------------------------------------- */

static void set_stage(struct init_rotation *r, enum init_stage stage)
{
    r->stage = stage;
    r->old.also_trusted = stage == INIT_STAGE_NONE ? NULL : r->next.certificate;
    r->next.also_trusted = stage == INIT_STAGE_DROP ? NULL : r->old.certificate;
}

bool init_rotation_is_leftover(const struct init_rotation *r, const char *name)
{
    struct init_tree tree = {.arena = r->arena, .root = r->root};
    const char *key = init_tree_read(&tree, name, "ca.key");
    if (key == NULL || init_tree_read(&tree, name, "ca.crt") != NULL || tree.error != NULL) {
        return false;
    }
    for (const char **path = init_tree_find(&tree, "ca.crt"); *path != NULL; path++) {
        const char *directory = arena_printf(r->arena, "./%.*s", (int)(strlen(*path) - strlen("ca.crt")), *path);
        const char *other = init_tree_read(&tree, directory, "ca.key");
        if (other != NULL && strcmp(other, key) == 0) {
            return true;
        }
    }
    return false;
}

const char *init_rotation_load(struct init_rotation *r)
{
    enum init_stage found = INIT_STAGE_NONE;
    for (enum init_stage stage = INIT_STAGE_TRUST; stage <= INIT_STAGE_DROP; stage++) {
        if (access(new_ca_path(r, stage), F_OK) != 0) {
            if (errno != ENOENT) {
                return arena_printf(r->arena, "cannot read %s: %s", r->root, strerror(errno));
            }
            continue;
        }
        if (init_rotation_is_leftover(r, strrchr(new_ca_path(r, stage), '/') + 1)) {
            continue;
        }
        if (access(arena_printf(r->arena, "%s/ca.crt", new_ca_path(r, stage)), F_OK) != 0 && errno == ENOENT) {
            return arena_printf(r->arena,
                                "%s has no ca.crt. If the rotation went on in another copy of the directory, get its "
                                "secrets",
                                new_ca_path(r, stage));
        }
        if (found != INIT_STAGE_NONE) {
            return arena_printf(r->arena, "both %s and %s exist; move away the one that is not part of this rotation",
                                new_ca_path(r, found), new_ca_path(r, stage));
        }
        found = stage;
    }
    const char *error = found == INIT_STAGE_DROP ? NULL : init_ca_load(&r->old, r->arena, path_of(r, "ca"));
    if (error == NULL && found != INIT_STAGE_NONE) {
        error = init_ca_load(&r->next, r->arena, new_ca_path(r, found));
    }
    set_stage(r, found);
    return error;
}

void init_rotation_free(struct init_rotation *r)
{
    init_ca_free(&r->old);
    init_ca_free(&r->next);
}

const struct init_ca *init_rotation_member_ca(const struct init_rotation *r)
{
    return r->stage >= INIT_STAGE_MEMBERS ? &r->next : &r->old;
}

const struct init_ca *init_rotation_client_ca(const struct init_rotation *r)
{
    return r->stage >= INIT_STAGE_CLIENTS ? &r->next : &r->old;
}

void init_rotation_set_days(struct init_rotation *r, int days)
{
    init_ca_set_days(&r->old, r->arena, days);
    init_ca_set_days(&r->next, r->arena, days);
    set_stage(r, r->stage);
}

/* --- changing the stage ------------------------------------------------------------------------------------------- */

static const char *move(const struct init_rotation *r, const char *from, const char *to)
{
    return atomic_file_commit(-1, from, to, ATOMIC_FILE_REPLACE) == 0
               ? NULL
               : arena_printf(r->arena, "cannot rename %s to %s: %s", from, to, strerror(errno));
}

static unsigned long last_retired(const struct init_rotation *r)
{
    return init_tree_highest_number(&(struct init_tree){.arena = r->arena, .root = r->root}, ".", INIT_RETIRED);
}

static int is_of_old_ca(const struct dirent *entry)
{
    return strcmp(entry->d_name, "ca") == 0 || strncmp(entry->d_name, INIT_RENEWAL, strlen(INIT_RENEWAL)) == 0;
}

/* Sets aside the old CA and its renewals, which would lock out a host that they are copied to. */
static const char *retire(const struct init_rotation *r)
{
    const char *retired = arena_printf(r->arena, "%s/" INIT_RETIRED "%lu", r->root, last_retired(r) + 1);
    struct dirent **entries;
    int count = mkdir(retired, 0700) == 0 ? scandir(r->root, &entries, is_of_old_ca, alphasort) : -1;
    if (count < 0) {
        return arena_printf(r->arena, "cannot move the old CA to %s: %s", retired, strerror(errno));
    }
    const char *error = NULL;
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        error = error != NULL ? error : move(r, path_of(r, name), arena_printf(r->arena, "%s/%s", retired, name));
        free(entries[i]);
    }
    free(entries);
    return error != NULL ? error : move(r, new_ca_path(r, INIT_STAGE_DROP), path_of(r, "ca"));
}

static const char *record_next_stage(struct init_rotation *r)
{
    if (r->stage != INIT_STAGE_NONE) {
        return move(r, new_ca_path(r, r->stage), new_ca_path(r, r->stage + 1));
    }
    struct init_tree tree = {.arena = r->arena};
    init_ca_create_successor(&r->next, &r->old, &tree);
    return init_tree_write(&tree, new_ca_path(r, INIT_STAGE_TRUST));
}

static const char *advance(struct init_rotation *r, enum init_stage stage, bool force)
{
    if (stage != r->stage + 1) {
        enum init_stage next = r->stage == INIT_STAGE_DROP ? r->stage : r->stage + 1;
        const char *state = r->stage == INIT_STAGE_NONE
                                ? "no rotation is in progress"
                                : arena_printf(r->arena, "the rotation is at the stage %s", init_stage_name(r->stage));
        return arena_printf(r->arena, "%s, so the next command is: %s", state, command_for(r, next));
    }
    const char *obstacles = force || stage == INIT_STAGE_TRUST ? NULL : init_rotation_obstacles(r, stage);
    if (obstacles != NULL) {
        return arena_printf(r->arena,
                            "the cluster is not ready for the stage %s, so nothing was changed:\n%s"
                            "To see the commands of the current stage again, run: %s\n"
                            "--force continues anyway, which can lock out the members and clients above.",
                            init_stage_name(stage), obstacles, command_for(r, r->stage));
    }
    const char *error = record_next_stage(r);
    if (error == NULL) {
        set_stage(r, stage);
    }
    return error;
}

bool init_rotation_is_over(const struct init_rotation *r)
{
    return r->stage == INIT_STAGE_NONE && last_retired(r) > 0;
}

const char *init_rotation_enter(struct init_rotation *r, enum init_stage stage, bool force)
{
    return stage == r->stage ? NULL : advance(r, stage, force);
}

const char *init_rotation_finish(struct init_rotation *r)
{
    const char *error = retire(r);
    if (error != NULL) {
        return arena_printf(r->arena, "%s; fix that, and run this command again", error);
    }
    init_ca_free(&r->old);
    r->old = r->next;
    r->next = (struct init_ca){0};
    set_stage(r, INIT_STAGE_NONE);
    return NULL;
}

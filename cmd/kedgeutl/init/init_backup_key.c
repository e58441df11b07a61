/* backup-key.txt, and whether it fits the members' backup-encrypt. */
#include "base/text/env_file.h"
#include "cmd/kedgeutl/init/init.h"
#include "snapshot/stream/age.h"

const char *init_backup_key_recipient(struct init *init)
{
    if (age_unavailable() != NULL) {
        init_fail(init, "cannot set backup-encrypt: %s", age_unavailable());
        return "";
    }
    const char *identity = init_tree_read(&init->tree, ".", INIT_BACKUP_KEY), *recipient;
    if (identity != NULL) {
        struct age_keys keys = {0};
        const char *error = age_identities_parse(init->arena, bytes_str(identity), &keys);
        if (error != NULL) {
            init_fail(init, "%s/" INIT_BACKUP_KEY ": %s; restore it, or set backup-encrypt", init->root, error);
        }
        return error != NULL ? "" : age_recipient_of(init->arena, keys.secrets[0]);
    }
    /* The key may have been moved to a safe place. */
    for (const char **name = init_tree_list(&init->tree, "members", ""); *name != NULL; name++) {
        struct init_member found;
        if (init_directory_member(init, *name, &found) &&
            *init_settings_text(&found.settings, "backup-encrypt") != '\0') {
            return init_settings_text(&found.settings, "backup-encrypt");
        }
    }
    age_key_generate(init->arena, &identity, &recipient);
    init_tree_add(&init->tree, ".", INIT_BACKUP_KEY, INIT_SECRET,
                  arena_printf(init->arena, "# public key: %s\n%s\n", recipient, identity));
    return recipient;
}

/* One warning is enough for all members. */
static void warn(struct init *init, const char *problem, const char *advice)
{
    if (strstr(init->notes, problem) == NULL) {
        init_note(init, "Warning: %s.\n  %s", problem, advice);
    }
}

static void check_key_file(struct init *init, const char *identities, const char *recipients)
{
    struct age_keys keys = {0};
    const char *path = arena_printf(init->arena, "%s/" INIT_BACKUP_KEY, init->root);
    if (age_identities_parse(init->arena, bytes_str(identities), &keys) != NULL || keys.count == 0) {
        warn(init, arena_printf(init->arena, "%s has no valid key, so it cannot decrypt the backups", path),
             "Restore it from your copy.");
        return;
    }
    for (size_t i = 0; i < keys.count; i++) {
        if (strcasestr(recipients, age_recipient_of(init->arena, keys.secrets[i])) != NULL) {
            return;
        }
    }
    warn(init,
         arena_printf(init->arena, "%s cannot decrypt backups with this backup-encrypt or KEDGE_BACKUP_ENCRYPT", path),
         arena_printf(init->arena, "Add %s to that setting, or append the other private key to the file.",
                      age_recipient_of(init->arena, keys.secrets[0])));
}

/* Without the file, any of the present recipients may be its key. */
static void check_dropped(struct init *init, const char *before, const char *recipients)
{
    static const char separators[] = ", ";
    for (before += strspn(before, separators); *before != '\0'; before += strspn(before, separators)) {
        const char *recipient = arena_printf(init->arena, "%.*s", (int)strcspn(before, separators), before);
        before += strlen(recipient);
        if (strcasestr(recipients, recipient) == NULL) {
            warn(init,
                 arena_printf(init->arena, "backup-encrypt drops %s, so its key cannot decrypt new backups", recipient),
                 "Make sure that you have a private key for one of the other recipients.");
        }
    }
}

/* KEDGE_BACKUP_ENCRYPT in kedge.env overrides the setting. */
static const char *recipients_of(struct init *init, const struct init_member *member)
{
    const char *recipients = init_settings_text(&member->settings, "backup-encrypt");
    const char *text = init_tree_read(&init->tree, init_member_directory(init->arena, member->name), "kedge.env");
    for (struct env_assignment each; text != NULL && env_file_next(init->arena, &text, &each);) {
        if (strcmp(each.name, "KEDGE_BACKUP_ENCRYPT") == 0 && *each.value != '\0') {
            recipients = each.value;
        }
    }
    return recipients;
}

void init_backup_key_check(struct init *init, const struct init_member *found, const struct init_member *member)
{
    const char *recipients = recipients_of(init, member);
    if (*recipients == '\0' || age_unavailable() != NULL) {
        return;
    }
    const char *identities = init_tree_read(&init->tree, ".", INIT_BACKUP_KEY);
    if (identities != NULL) {
        check_key_file(init, identities, recipients);
    } else if (found != NULL) {
        check_dropped(init, init_settings_text(&found->settings, "backup-encrypt"), recipients);
    }
}

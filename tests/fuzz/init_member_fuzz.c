/* Any bytes as a NAME=ADDRESS argument of `kedgeutl init`, and as a member's configuration file. */
#include "base/check.h"
#include "cmd/kedgeutl/init/init_config.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct init_member member, again;
    struct init_members members = {0};
    const char *text = arena_printf(&arena, "%.*s", (int)size, size == 0 ? "" : (const char *)data);
    if (init_member_parse(&arena, text, &member) == NULL) { /* what init accepts, --renew must read back */
        CHECK(init_members_append(&arena, &members, &member) == NULL);
        struct init_cluster cluster = {.members = members};
        member.config_dir = UNIT_CONFIG_DIR;
        const struct init_settings settings = init_config_settings(&arena, &cluster, &member, "new", "");
        const char *file = init_config_member(&arena, &settings);
        CHECK(init_config_parse(&arena, file, &again) == NULL);
        CHECK(strcmp(member.name, again.name) == 0 && url_list_equal(&member.client_urls, &again.client_urls) &&
              url_list_equal(&member.peer_urls, &again.peer_urls));
    } else if (init_config_parse(&arena, text, &member) == NULL) {
        CHECK(init_members_append(&arena, &members, &member) == NULL);
    }
    CHECK(members.count == 0 || init_members_append(&arena, &members, &member) != NULL);
    arena_free(&arena);
    return 0;
}

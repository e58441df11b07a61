/* Any bytes as cluster.yaml. An error has a line, and each kedge.yaml of a valid file reads back with the same settings. */
#include "base/check.h"
#include "base/log.h"
#include "cmd/kedgeutl/init/init_config.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct init_cluster cluster;
    log_configure(LOG_FATAL, LOG_JSON);
    const char *error = init_cluster_parse(&arena, bytes_of(data, size), &cluster);
    CHECK(error == NULL || (strncmp(error, "line ", 5) == 0 && error[5] != '0'));
    for (size_t i = 0; error == NULL && i < cluster.members.count; i++) {
        struct init_member *member = &cluster.members.items[i], again;
        const struct init_settings settings = init_config_settings(&arena, &cluster, member, "new", "");
        CHECK(init_config_parse(&arena, init_config_member(&arena, &settings), &again) == NULL);
        CHECK(init_settings_changes(&arena, &settings, &again.settings).count == 0);
        const char *text = arena_printf(&arena, "%.*s", (int)size, (const char *)data);
        init_cluster_comment_out(&arena, init_cluster_insert(&arena, text, member, member), member);
    }
    arena_free(&arena);
    return 0;
}

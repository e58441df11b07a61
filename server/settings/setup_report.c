#include "server/settings/setup_report.h"

#include "server/config/flags.h"
#include "server/settings/setup_files.h"
#include <stdlib.h>

struct report {
    struct services_setup setup;
    Kedgepb__SetupResponse at_start;
};

static const ProtobufCMessage *read_now(const struct services_setup *setup, struct arena *arena)
{
    Kedgepb__SetupResponse *response = arena_alloc(arena, sizeof *response);
    *response = ((const struct report *)setup)->at_start;
    if (*response->config_file != '\0') {
        response->stored = setup_files_read(arena, response->config_file);
    }
    return &response->base;
}

const struct services_setup *setup_report_new(struct arena *arena, const struct config *config)
{
    struct report *report = arena_alloc(arena, sizeof *report);
    *report = (struct report){.setup.read = read_now, .at_start = KEDGEPB__SETUP_RESPONSE__INIT};
    if (*config->config_file == '\0') {
        return &report->setup;
    }
    Kedgepb__SetupResponse *out = &report->at_start;
    out->config_file = arena_printf(arena, "%s", config->config_file);
    out->running =
        setup_files_parse(arena, config->config_text, setup_files_beside(arena, config->config_file, "kedge.env"));
    out->overriding = arena_alloc(arena, flag_count * sizeof(char *));
    for (size_t i = 0; i < flag_count; i++) {
        const char *variable = flag_table[i].state == FLAG_OWN ? flags_variable(arena, &flag_table[i]) : NULL;
        if (variable != NULL && getenv(variable) != NULL) {
            out->overriding[out->n_overriding++] = arena_printf(arena, "%s", variable);
        }
    }
    return &report->setup;
}

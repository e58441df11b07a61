/* --config-file: whatever stands in it is taken or refused with a reason, and never more than a little is allocated. */
#include "base/check.h"
#include "base/log.h"
#include "server/config/ignored.h"
#include "server/settings/setup_files.h"
#include "server/settings/shared_settings.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct config config = {0};
    struct flags_given given = {.file = true, .set = arena_zalloc(&config.arena, flag_count)};
    log_configure(LOG_FATAL, LOG_JSON);
    flags_set_defaults(&config, true);
    const char *error = flags_from_text(&config, "fuzz.yaml", bytes_of(data, size), &given);
    error = error != NULL ? error : ignored_check(&config, &given);
    CHECK(error == NULL || *error != '\0');
    const char *text = arena_printf(&config.arena, "%.*s", (int)size, size == 0 ? "" : (const char *)data);
    setup_files_parse(&config.arena, bytes_of(data, size), text);
    CHECK(config.arena.total < (size_t)64 << 20);
    if (error == NULL && config_check_backup_destination(&config) == NULL) {
        Kedgepb__Vitals vitals = KEDGEPB__VITALS__INIT;
        shared_settings_report((struct shared_settings){.config = &config}, &vitals, &config.arena);
    }
    arena_free(&config.arena);
    return 0;
}

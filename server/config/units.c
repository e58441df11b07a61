#include "server/config/units.h"

#include "base/text/gotext.h"
#include "base/text/size.h"
#include <ctype.h>
#include <inttypes.h>

#define SIZE "a size such as 8GiB or 500MB, or a number of bytes"

/* The integer flags that measure something. */
static const struct quantity {
    const char *flag;
    bool is_time;
    uint64_t step; /* the flag's own unit, in nanoseconds or bytes */
    const char *expected;
} quantities[] = {
    {"quota-backend-bytes", false, 1, SIZE},
    {"max-request-bytes", false, 1, SIZE},
    {"backend-map-bytes", false, 1, SIZE},
    {"backend-check-first-bytes", false, 1, SIZE},
    {"bootstrap-defrag-threshold-megabytes", false, 1 << 20, "whole MiB: 1GiB, 100MiB, or 100"},
    {"heartbeat-interval", true, 1000000, "whole milliseconds: 100ms, or 100"},
    {"election-timeout", true, 1000000, "whole milliseconds: 1s, 1000ms, or 1000"},
    {"auth-token-ttl", true, 1000000000, "whole seconds: 5m, 300s, or 300"},
};

static const struct quantity *quantity_of(const struct flag_info *flag)
{
    for (size_t i = 0; i < sizeof quantities / sizeof quantities[0]; i++) {
        if (strcmp(flag->name, quantities[i].flag) == 0) {
            return &quantities[i];
        }
    }
    return NULL;
}

const char *units_expected(const struct flag_info *flag)
{
    if (flag->type == FLAG_DURATION) {
        return "a duration such as 500ms, 30s or 1h30m, or a whole number of nanoseconds";
    }
    const struct quantity *quantity = quantity_of(flag);
    return quantity == NULL ? NULL : quantity->expected;
}

static bool parse_time(struct arena *arena, const char *text, uint64_t *out_ns)
{
    int64_t ns = 0;
    const bool valid = gotext_duration(arena, text, &ns) == NULL && ns >= 0;
    *out_ns = (uint64_t)ns;
    return valid;
}

const char *units_convert(struct arena *arena, const struct flag_info *flag, const char *text)
{
    const struct quantity *quantity = quantity_of(flag);
    uint64_t amount;
    if (*text == '\0' || !isalpha((unsigned char)text[strlen(text) - 1])) {
        return NULL;
    }
    if (flag->type == FLAG_DURATION) {
        return parse_time(arena, text, &amount) ? text : NULL;
    }
    if (quantity == NULL || !(quantity->is_time ? parse_time(arena, text, &amount) : size_parse(text, &amount))) {
        return NULL;
    }
    return amount % quantity->step == 0 ? arena_printf(arena, "%" PRIu64, amount / quantity->step) : NULL;
}

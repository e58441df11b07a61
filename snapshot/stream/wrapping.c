/* Detects and removes the encryption and compression of a stored snapshot. */
#include "snapshot/stream/wrapping.h"

#include "base/error.h"
#include <stdio.h>

static int open_age(struct snapshot_wrapping *w, const struct age_keys *keys)
{
    static const struct age_keys none;
    int number = 0, sealed = age_is_sealed(w->inside, &number);
    if (sealed < 0) {
        snprintf(w->reason, sizeof w->reason, "%s", strerror(number));
    }
    if (sealed <= 0) {
        return sealed;
    }
    int error = age_opener_open(w->inside, keys == NULL ? &none : keys, &w->age, w->reason);
    w->inside = error == 0 ? age_opener_source(w->age) : w->inside;
    return error;
}

static int open_zstd(struct snapshot_wrapping *w)
{
    int number = 0, packed = snapshot_source_starts_with(w->inside, "\x28\xb5\x2f\xfd", &number);
    const char *reason = packed < 0 ? strerror(number) : "";
    int error = packed <= 0 ? packed : zstd_unpacker_open(w->inside, &w->zstd, &reason);
    snprintf(w->reason, sizeof w->reason, "%s", reason);
    w->inside = w->zstd != NULL ? zstd_unpacker_source(w->zstd) : w->inside;
    return error;
}

int snapshot_wrapping_open(struct snapshot_wrapping *w, struct snapshot_source *stored, const struct age_keys *keys)
{
    *w = (struct snapshot_wrapping){.inside = stored};
    int error = open_age(w, keys);
    error = error != 0 ? error : open_zstd(w);
    const char *damage = error == ERR_IO ? snapshot_wrapping_corruption(w) : NULL;
    if (damage != NULL) {
        snprintf(w->reason, sizeof w->reason, "%s", damage);
    }
    return damage != NULL ? ERR_CORRUPT_DATA : error;
}

const char *snapshot_wrapping_corruption(const struct snapshot_wrapping *w)
{
    const char *sealed = w->age == NULL ? "" : age_opener_corruption(w->age);
    return *sealed != '\0' ? sealed : w->zstd == NULL ? NULL : zstd_unpacker_corruption(w->zstd);
}

void snapshot_wrapping_close(struct snapshot_wrapping *w)
{
    zstd_unpacker_free(w->zstd);
    age_opener_free(w->age);
    w->zstd = NULL;
    w->age = NULL;
}

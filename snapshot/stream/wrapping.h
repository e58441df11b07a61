/* The layers around a stored snapshot: zstd compression (snapshot/stream/zstd.h), age encryption
 * (snapshot/stream/age.h), or both, with age outermost. They are detected from the first bytes. Any other file is
 * passed through unchanged. */
#ifndef SNAPSHOT_STREAM_WRAPPING_H
#define SNAPSHOT_STREAM_WRAPPING_H

#include "snapshot/stream/age.h"
#include "snapshot/stream/zstd.h"

struct snapshot_wrapping {
    struct snapshot_source *inside; /* the snapshot itself */
    char reason[AGE_REASON_BYTES];

    /* private */
    struct age_opener *age;
    struct zstd_unpacker *zstd;
};

/* `stored` must outlive `w`; `keys` may be NULL. Returns 0, or ERR_CORRUPT_DATA or a read error with w->reason. */
int snapshot_wrapping_open(struct snapshot_wrapping *w, struct snapshot_source *stored, const struct age_keys *keys);
/* After a failed read of `inside`: what is corrupt, or NULL for an I/O error. */
const char *snapshot_wrapping_corruption(const struct snapshot_wrapping *w);
void snapshot_wrapping_close(struct snapshot_wrapping *w); /* also after an error, or on a zeroed struct */

#endif

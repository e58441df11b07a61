/* Describes a member's corruption, scrub and last repair for the status. */
#include "grpc/status/overview.h"

#include "base/arena.h"
#include "base/text/human.h"
#include <string.h>

static void add(struct overview_notes *notes, const char *text)
{
    notes->texts[notes->count++] = text;
}

const char *overview_set_aside(const Kedgepb__Repair *repair)
{
    return strcmp(repair->kind, "replace") == 0 ? "old data is" : "damaged files are";
}

static void add_repair(struct arena *arena, struct overview_notes *notes, const Kedgepb__Integrity *integrity)
{
    const Kedgepb__Repair *repair = integrity->repair;
    const char *what =
        repair->planned ? "got a new member ID" : arena_printf(arena, "%s repair %s", repair->kind, repair->state);
    add(notes, arena_printf(arena, "%s at %s; cause: %s", what, human_time(arena, repair->time), repair->cause));
    if (*repair->directory != '\0' && integrity->damaged_bytes > 0) {
        add(notes, arena_printf(arena, "the %s in %s", overview_set_aside(repair), repair->directory));
    }
}

struct overview_notes overview_integrity(struct arena *arena, const Kedgepb__Vitals *vitals)
{
    struct overview_notes notes = {0};
    const Kedgepb__Scrub *scrub = vitals->integrity->scrub;
    const Kedgepb__Repair *repair = vitals->integrity->repair;
    if (*vitals->integrity->corruption != '\0') {
        add(&notes, arena_printf(arena, "corrupt and not repaired: %s", vitals->integrity->corruption));
    }
    if (*vitals->integrity->action != '\0') {
        add(&notes, vitals->integrity->action);
    } else if (scrub != NULL && scrub->state == KEDGEPB__SCRUB__STATE__CORRUPT &&
               *vitals->integrity->corruption != '\0') {
        add(&notes, scrub->action);
    } else if (scrub != NULL && scrub->state == KEDGEPB__SCRUB__STATE__FAILED) {
        add(&notes, arena_printf(arena, "the last scrub could not finish: %s", scrub->reason));
    } else if (scrub != NULL && scrub->state == KEDGEPB__SCRUB__STATE__RUNNING) {
        add(&notes, arena_printf(arena, "scrub in progress, %s of %s", human_bytes(arena, scrub->checked_bytes),
                                 human_bytes(arena, scrub->total_bytes)));
    }
    if (repair != NULL && repair->time > vitals->wall_ms / 1000 - OVERVIEW_REPAIR_SHOWN_S) {
        add_repair(arena, &notes, vitals->integrity);
    }
    return notes;
}

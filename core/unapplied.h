/* Finds out what the committed entries that wait for apply are about. A barrier that depends on one subject can then
 * pass while unrelated entries are still being applied. */
#ifndef CORE_UNAPPLIED_H
#define CORE_UNAPPLIED_H

#include <stdbool.h>
#include <stdint.h>

struct core;

/* A subject is the auth state, or the existence of a lease. Leases that share a subject only wait longer. */
enum { SUBJECT_AUTH, SUBJECT_FIRST_LEASE, SUBJECTS = SUBJECT_FIRST_LEASE + 1021 };

struct unapplied {
    uint64_t scanned;        /* the last entry that was examined */
    uint64_t last[SUBJECTS]; /* the last examined entry about each subject */
};

uint16_t unapplied_lease_subject(int64_t id);
/* Examines the entries up to `index`. False if some are not in memory, or there are too many for one turn. */
bool unapplied_scan(struct core *core, uint64_t index);
/* Whether an examined entry about the subject still waits for apply. */
bool unapplied_affects(const struct core *core, uint16_t subject);

#endif

/* Remembers when a member applied its log entries, to tell how long one has waited for the WAL archive. It keeps a few
 * samples, so it can overstate a wait but never understates one. */
#ifndef CORE_BACKUP_BACKLOG_H
#define CORE_BACKUP_BACKLOG_H

#include <stddef.h>
#include <stdint.h>

enum { BACKLOG_SAMPLES = 64 };

/* A zeroed struct is empty. */
struct backlog {
    uint64_t applied;
    struct {
        uint64_t index, at_ms; /* the entries from this one on were applied at that time or later */
    } samples[BACKLOG_SAMPLES];
    size_t count;
};

/* Notes that the entries up to `applied` are applied. Entries within grain_ms of each other share a sample. */
void backlog_add(struct backlog *backlog, uint64_t applied, uint64_t now_ms, uint64_t grain_ms);
/* Forgets the entries up to `index`. */
void backlog_drop(struct backlog *backlog, uint64_t index);
/* When the entry after `index` was applied, or the oldest one that is remembered. UINT64_MAX if there is none. */
uint64_t backlog_since_ms(const struct backlog *backlog, uint64_t index);

#endif

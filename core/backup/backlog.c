/* Samples of when log entries were applied. */
#include "core/backup/backlog.h"

#include <string.h>

/* Keeps every second sample, the oldest among them. */
static void thin_out(struct backlog *b)
{
    b->count /= 2;
    for (size_t i = 1; i < b->count; i++) {
        b->samples[i] = b->samples[2 * i];
    }
}

void backlog_add(struct backlog *b, uint64_t applied, uint64_t now_ms, uint64_t grain_ms)
{
    if (applied <= b->applied) {
        return;
    }
    if (b->count == 0 || now_ms >= b->samples[b->count - 1].at_ms + grain_ms) {
        if (b->count == BACKLOG_SAMPLES) {
            thin_out(b);
        }
        b->samples[b->count].index = b->applied + 1;
        b->samples[b->count++].at_ms = now_ms;
    }
    b->applied = applied;
}

/* The sample that covers the entry after `index`; b->count if there is none. */
static size_t sample_after(const struct backlog *b, uint64_t index)
{
    size_t i = 0;
    while (i + 1 < b->count && b->samples[i + 1].index <= index + 1) {
        i++;
    }
    return index >= b->applied ? b->count : i;
}

void backlog_drop(struct backlog *b, uint64_t index)
{
    size_t gone = sample_after(b, index);
    b->count -= gone;
    memmove(b->samples, b->samples + gone, b->count * sizeof *b->samples);
}

uint64_t backlog_since_ms(const struct backlog *b, uint64_t index)
{
    size_t i = sample_after(b, index);
    return i < b->count ? b->samples[i].at_ms : UINT64_MAX;
}

/* Shows the progress of a long operation as one line at the bottom of a terminal:
 *
 *      45 % [===========>             ] 186 of 413 MB, 212 MB/s, 2 s left
 *
 * Nothing is written unless the output is a terminal. */
#ifndef CMD_COMMON_OUTPUT_PROGRESS_H
#define CMD_COMMON_OUTPUT_PROGRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The rate is averaged over the last PROGRESS_MARKS samples, which are taken 250 ms apart. */
enum { PROGRESS_MARKS = 16, PROGRESS_LINE = 256 };

struct progress_mark {
    uint64_t at_ns, done;
};

struct progress {
    int fd; /* of the terminal; -1 = none */
    struct progress_mark marks[PROGRESS_MARKS];
    unsigned count, next; /* samples in `marks`; the next slot */
    uint64_t done, all;   /* bytes; all is 0 if the total is unknown */
    uint64_t drawn_ns;
    bool shown; /* a line is on the screen */
};

/* The line is drawn on fd, if that is a terminal. */
void progress_begin(struct progress *p, int fd);
bool progress_is_shown(const struct progress *p);
/* Records the position and redraws the line, at most every 100 ms. Call it during a stall too, so that the rate
 * drops. Nothing is shown before the first byte. */
void progress_set(struct progress *p, uint64_t done, uint64_t all);
/* Erases the line, before other output or at the end. Safe to call from a signal handler. */
void progress_clear(struct progress *p);

/* --- without a terminal, for tests -------------------------------------------------------------------------------- */

/* Like progress_set, but takes the time as an argument and does not draw. */
void progress_mark(struct progress *p, uint64_t now_ns, uint64_t done, uint64_t all);
/* Formats the line for a terminal of the given width. The line is at most columns - 1 long. */
void progress_line(const struct progress *p, uint64_t now_ns, unsigned columns, char out[PROGRESS_LINE]);

#endif

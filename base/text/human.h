/* Human-readable numbers, sizes, durations and times. */
#ifndef BASE_TEXT_HUMAN_H
#define BASE_TEXT_HUMAN_H

#include "base/arena.h"

/* "25 kB": decimal units, one digit after the point below 10. */
const char *human_bytes(struct arena *arena, uint64_t size);
/* "4 s", "12 min", "3 h", "5 days". */
const char *human_ms(struct arena *arena, uint64_t ms);
/* Formats Unix time in seconds as "2026-12-24T18:59:31Z". */
const char *human_time(struct arena *arena, int64_t time_s);
/* "0.4", "12", "3100": one decimal below 10, and none from 10 on. */
const char *human_number(struct arena *arena, double value);

#endif

/* Helpers for incremental tasks: the work budget of one slice, which never drops below zero, and the next deadline. */
#ifndef BASE_BUDGET_H
#define BASE_BUDGET_H

#include <stddef.h>
#include <stdint.h>

static inline void budget_spend(size_t *budget, size_t cost)
{
    *budget -= *budget < cost ? *budget : cost;
}

/* The earlier of two times. UINT64_MAX means never. */
static inline uint64_t earlier(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

#endif

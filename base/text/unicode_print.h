/* Sorted ranges of the printable code points above ASCII (general categories L, M, N, P and S of Unicode 15). Go's
 * %q prints these without escaping. */
#ifndef BASE_TEXT_UNICODE_PRINT_H
#define BASE_TEXT_UNICODE_PRINT_H

#include <stddef.h>
#include <stdint.h>

struct unicode_range {
    uint32_t first, last;
};

extern const struct unicode_range unicode_print[];
extern const size_t unicode_print_count;

#endif

/* Recognizes a misspelled name of a setting. */
#ifndef BASE_TEXT_TYPOS_H
#define BASE_TEXT_TYPOS_H

#include <stddef.h>
#include <stdint.h>

/* Counts the letters to add, drop, change or swap to turn a name into a known one, regardless of case and punctuation.
 * Returns SIZE_MAX if there are too many for a typo. */
size_t typos_count(const char *name, const char *known);

#endif

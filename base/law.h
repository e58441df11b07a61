/* Asserts one of the laws of docs/internals/architecture.md, where code acknowledges, sets aside, deletes or dismisses.
 * Assert only what the code itself guarantees: a wrong file or a wrong peer must never abort a member. */
#ifndef BASE_LAW_H
#define BASE_LAW_H

#include "base/canary.h"
#include "base/check.h"

#define CHECK_LAW(number, condition, text)                                                                             \
    do {                                                                                                               \
        if (!CANARY_HIDES_LAWS) {                                                                                      \
            CHECK(condition, "law " #number ": " text);                                                                \
        }                                                                                                              \
    } while (0)

#endif

/* Lets the soak test fill, within minutes, the rings that take days or years to wrap. Like a canary (base/canary.h),
 * this exists only in the canary build. Use the macros in .c files that include this header, and never for the size of
 * a type, because that build shares its other objects with the plain one. */
#ifndef BASE_RINGS_H
#define BASE_RINGS_H

#ifdef KEDGE_CANARIES

#include "base/log.h"

extern bool rings_are_small;

#define RING_SIZE(usual, small) (rings_are_small ? (small) : (usual))

/* Logs the first time that the ring drops its oldest item. tests/interop/soak/aging.go lists the names. */
#define RING_WRAPS_IF(name, condition)                                                                                 \
    do {                                                                                                               \
        static bool logged_;                                                                                           \
        if (rings_are_small && !logged_ && (condition)) {                                                              \
            logged_ = true;                                                                                            \
            log_info("the ring of " name " has wrapped");                                                              \
        }                                                                                                              \
    } while (0)

#else

#define RING_SIZE(usual, small) (usual)
#define RING_WRAPS_IF(name, condition) ((void)0)

#endif

#endif

/* The values of --self-heal. Each mode includes the repairs of the one before it. */
#ifndef CORE_REPAIR_SELF_HEAL_H
#define CORE_REPAIR_SELF_HEAL_H

enum self_heal {
    SELF_HEAL_OFF,     /* the member exits when it finds corruption */
    SELF_HEAL_REPAIR,  /* repairs that keep the member's ID */
    SELF_HEAL_REPLACE, /* the member may also ask to be removed, and rejoin under a new ID */
};

#endif

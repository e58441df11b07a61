/* Finds the key group that the quota findings name, while the quota is at risk.
 *
 * Thread: the core's. */
#ifndef GRPC_SERVICE_OBSERVE_LARGEST_GROUP_H
#define GRPC_SERVICE_OBSERVE_LARGEST_GROUP_H

#include "grpc/service/observe/usage.h"

/* Private; zero it first. */
struct largest_group {
    struct usage usage;
    struct arena arena;
    bool walking;
    uint64_t idle_s; /* since the last walk */
};

/* Call it once a second. The result goes to services->vitals. */
void largest_group_second(struct largest_group *search, struct services *services);
void largest_group_close(struct largest_group *search); /* before services_close */

#endif

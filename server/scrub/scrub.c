#include "server/scrub/scrub.h"

void scrub_start(struct scrub *self, struct member *member, struct services *services, struct metrics_endpoint *metrics)
{
    (void)services;
    (void)metrics;
    self->member = member;
}

void scrub_stop(struct scrub *self)
{
    (void)self;
}

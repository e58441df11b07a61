#include "server/heal/peer_service.h"

void peer_service_start(struct peer_service *self, struct member *member, struct services *services,
                        struct metrics_endpoint *metrics)
{
    (void)services;
    (void)metrics;
    self->member = member;
}

void peer_service_stop(struct peer_service *self)
{
    (void)self;
}

bool peer_service_handle(void *owner, struct http1_request *request)
{
    (void)owner;
    (void)request;
    return false;
}

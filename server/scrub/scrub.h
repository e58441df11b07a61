/* Reads the database and the WAL from disk on a schedule, to find corruption early. */
#ifndef SERVER_SCRUB_SCRUB_H
#define SERVER_SCRUB_SCRUB_H

#include "grpc/metrics/metrics_endpoint.h"
#include "grpc/service/services.h"
#include "server/member.h"

struct scrub {
    struct member *member;
};

void scrub_start(struct scrub *self, struct member *member, struct services *services,
                 struct metrics_endpoint *metrics);
/* When the member stops serving clients, before the core stops. */
void scrub_stop(struct scrub *self);

#endif

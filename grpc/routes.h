/* The routing table: maps a request path to its gRPC method. */
#ifndef GRPC_ROUTES_H
#define GRPC_ROUTES_H

#include "grpc/call_counts.h"

struct routes_entry {
    const struct call_route *route; /* NULL = empty slot */
    void *service;
    struct call_counts *counts;
    uint32_t path_len;
};

struct routes {
    struct routes_entry *entries; /* open-addressing hash table; all zero is a valid empty table */
    size_t count, capacity;       /* capacity is a power of two */
};

void routes_add(struct routes *routes, const struct call_route *route, void *service);
const struct routes_entry *routes_find(const struct routes *routes, struct bytes path); /* NULL if not there */
/* Returns true if the path of any route starts with "/SERVICE/". */
bool routes_has_service(const struct routes *routes, struct bytes service);
void routes_free(struct routes *routes);

#endif

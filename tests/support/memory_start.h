/* A host of the start procedure (core/start/start.h) whose files and database are in memory. It has no peers until the
 * caller fills in the network functions of `host`. */
#ifndef TESTS_SUPPORT_MEMORY_START_H
#define TESTS_SUPPORT_MEMORY_START_H

#include "core/start/start.h"

struct memory_start {
    struct start start;
    struct start_host host;
    struct kv_config kv; /* member_id is filled in */
    int64_t wall_ms;

    struct backend **backend;  /* the caller's; *store is NULL while there is no database */
    bool corrupt;              /* *store does not open */
    struct kv *downloaded;     /* the caller's host.download builds it, on a new backend */
    struct backend *set_aside; /* the database that was replaced last; the caller may take it */
};

/* `m` must not move afterwards. */
void memory_start_init(struct memory_start *m, const struct start_settings *settings, struct backend **backend);
/* Closes what the caller has not taken. To take the state machine, set start.kv to NULL. */
void memory_start_free(struct memory_start *m);

/* A member with one peer URL, in the arena. */
struct start_member memory_start_member(struct arena *arena, const char *name, const char *peer_url);

/* What a running peer replies to a survey. The member list is copied into the arena. */
void memory_start_reply(struct core *peer, uint64_t cluster_id, uint64_t from, int64_t asker_wall_ms,
                        struct arena *arena, struct survey_reply *reply);

#endif

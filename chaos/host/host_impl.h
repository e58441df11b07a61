/* What the files of this directory share. */
#ifndef CHAOS_HOST_HOST_IMPL_H
#define CHAOS_HOST_HOST_IMPL_H

#include "chaos/host/host.h"

#define CALL_HOOK(m, name, ...)                                                                                        \
    do {                                                                                                               \
        if ((m)->network->hooks->name != NULL) {                                                                       \
            (m)->network->hooks->name(__VA_ARGS__);                                                                    \
        }                                                                                                              \
    } while (0)

static inline struct machine *machine_of_env(struct core_env *env)
{
    return container_of(env, struct machine, env);
}

static inline struct kv_config machine_kv_settings(uint64_t member_id)
{
    return (struct kv_config){.member_id = member_id, .lease = {.min_ttl_s = 2, .retry_ms = 7000}};
}

/* machine.c */
void machine_run(struct machine *m, struct start *start); /* takes over what the start procedure has opened */
void machine_find_corruption(struct machine *m);
void machine_note_removal(struct machine *m);
void machine_exit_for(struct machine *m, enum machine_exit exit, const char *reason);

/* volume.c */
void volume_use_clock(struct volume *volume, const struct machine *m);

/* start.c */
void machine_abandon_start(struct machine *m);

/* network.c */
void network_attach(struct machine *m);
bool network_reaches(const struct machine *from, const struct machine *to); /* only `to` needs to run */
struct machine *network_find(const struct machine *from, uint64_t id); /* the one that runs with this ID, or NULL */

/* peer_call.c */
void peer_calls_attach(struct machine *m);
void peer_calls_deliver(struct network *network);

#endif

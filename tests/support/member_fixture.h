/* Whole members inside a fuzz target: the server's own code from its flags to its sockets, on the system of
 * member_system.h. The same calls give the same run. One cluster exists at a time, and closing it frees everything.
 *
 *     member_fixture_open(&(struct member_fixture_options){.members = 1, .running = 1});
 *     member_fixture_elect();
 *     int fd = member_system_connect(member_fixture_port(1, MEMBER_CLIENT_PORT), (struct bytes){0});
 *     ... write to fd, member_fixture_run(), read from fd ...
 *     member_fixture_close();
 *
 * Member i has the ID i, the name "mi" and URLs on 127.0.0.1. The cluster ID is MEMBER_CLUSTER_ID. */
#ifndef TESTS_SUPPORT_MEMBER_FIXTURE_H
#define TESTS_SUPPORT_MEMBER_FIXTURE_H

#include "server/serve_impl.h"
#include "tests/support/member_system.h"

#define MEMBER_FIXTURE_MAX 3

struct member_fixture_options {
    size_t members; /* in the cluster */
    size_t running; /* the first ones run; the caller may play the others on their ports (member_system_listen) */
    const char *const *flags; /* more flags for each member, ended by NULL; "DIR" in one becomes member_system.dir */
    struct bytes key;         /* the content of the file DIR/key, for --auth-token */
    /* Called in each step, for the caller's sockets. Returns whether it did anything. May be NULL. */
    bool (*step)(void);
    struct loop *loop; /* the caller's own event loop, which takes a turn in each step. May be NULL. */
};

enum member_port { MEMBER_CLIENT_PORT = 2379, MEMBER_PEER_PORT, MEMBER_METRICS_PORT };
/* Member 1 has the ports 12379 to 12381, member 2 has 22379 to 22381, and so on. */
static inline int member_fixture_port(uint64_t id, enum member_port port)
{
    return (int)id * 10000 + (int)port;
}

/* Starts the members, which have not had a turn yet. */
void member_fixture_open(const struct member_fixture_options *options);
/* Runs until member 1 leads and every member serves clients. A quorum must be running. */
void member_fixture_elect(void);
/* Stops the members as SIGTERM does, and checks that they finish. */
void member_fixture_close(void);

/* NULL if that member does not run, or has stopped. */
struct serving *member_fixture_member(uint64_t id);
/* A frozen member takes no turns, as after SIGSTOP. */
void member_fixture_freeze(uint64_t id, bool frozen);

/* One turn of every event loop, then the threads' jobs. Returns whether anything happened or is due. */
bool member_fixture_step(void);
/* Steps until nothing happens. Fails if a member never comes to rest. */
void member_fixture_run(void);
/* The same, while time passes from timer to timer. */
void member_fixture_advance(uint64_t ms);
/* Checks all invariants of every member. Costs time in proportion to the data. */
void member_fixture_check(void);
/* True if KEDGE_FUZZ_LOG is set, which shows the members' log. */
bool member_fixture_verbose(void);

#endif

/* Runs the start procedure (core/start/start.h) on the server's files and against its peers. */
#ifndef SERVER_STARTUP_HOST_H
#define SERVER_STARTUP_HOST_H

#include "core/start/start.h"
#include "server/member/member.h"

/* Call after data_dir_set_paths. */
struct start_settings host_settings(struct member *member);
/* Sets `initial` and `token`, in the arena of the configuration. */
void host_take_initial_cluster(struct config *config, struct start_settings *settings);

/* Call after data_dir_prepare. Sets the member's IDs, opens its WAL and database, and returns whether it has run
 * before. Waits for peers without a time limit. Exits with advice if the member must not start. */
bool host_open_data(struct member *member);

/* Call after a removed member has stopped serving. True if a restart would bring it back under a new ID. */
bool host_can_rejoin(struct member *member);

#endif

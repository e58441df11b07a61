/* The HTTP requests of a starting member to its peers, as functions of struct start_host (server/repair/peer_service.h
 * serves them). Every function blocks and makes one attempt. The process may be killed at any point: an unfinished
 * download has a name that the next start removes. Strings are in start->arena. */
#ifndef SERVER_REPAIR_PEER_CLIENT_H
#define SERVER_REPAIR_PEER_CLIENT_H

#include "core/start/start.h"
#include "server/config/config.h"
#include "server/storage/generation.h"

void peer_client_ask(const struct config *config, struct arena *arena, const struct survey_asker *asker,
                     struct survey_reply *replies, size_t count, bool patient);

/* After START_WAITING or START_REFUSED: tells the surveyed members of other histories what data this member holds. It
 * has no open port, so they cannot ask (core/health/holders.h). */
void peer_client_announce(const struct config *config, struct start *start);

/* Downloads a snapshot to SNAP_DIR/INDEX.snap.db, where generation_build expects it. If it returns 0, the file is
 * verified and durable. The errors are those of start_host.download. */
int peer_client_download(const struct config *config, const struct generation_config *generation, struct start *start,
                         const struct survey_peer *peer, uint64_t min_index, struct raft_position *at, char **reason);

int peer_client_replace(const struct config *config, struct start *start, const struct survey_peer *peer,
                        uint64_t old_id, char **reason);

#endif

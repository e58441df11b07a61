/* Runs the repair procedure (core/member/heal.h) on the server's files and against its peers. */
#ifndef SERVER_HEAL_START_H
#define SERVER_HEAL_START_H

#include "server/member.h"

enum heal_start {
    HEAL_START_CLOSED, /* nothing is open */
    HEAL_START_OPEN,   /* the member has its WAL, not yet opened for writing, and its backend and kv */
    HEAL_START_JOINED, /* nothing is open; the WAL is that of a new learner, and member->remotes is set */
    HEAL_START_LOCKED, /* another process uses the WAL */
};

/* Call after data_dir_prepare. Repairs what is damaged, and waits for peers as long as that takes. Exits with advice if
 * the member cannot be repaired. */
enum heal_start heal_start(struct member *member);

/* Call when the cluster has removed the running member. */
void heal_note_removal(struct member *member);
/* Call after it has stopped serving. True if a restart would bring it back, because the cluster has another member
 * with its peer URLs. */
bool heal_can_rejoin(struct member *member);

#endif

/* Finds the member that the flags describe. The data determines a member's ID; the flags only say where it runs. A
 * copy of another member's data has that member's ID. Removing that ID would remove a healthy member, and starting
 * on the copy would create two processes that share one vote. */
#ifndef SERVER_STARTUP_IDENTITY_CHECK_H
#define SERVER_STARTUP_IDENTITY_CHECK_H

#include "server/member.h"

/* The id under which the store's list of members has the name and the peer URLs of the flags. id: the one that the data
 * have, which is the answer if nobody fits better. */
uint64_t identity_from_flags(struct member *member, uint64_t id);

/* Refuses a data directory if both name and peer URLs of the flags are another member's, and neither is its own. With
 * --force-new-cluster, which leaves no others, all data will do. */
void identity_check(struct member *member);

#endif

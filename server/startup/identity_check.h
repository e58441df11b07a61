/* Finds the member that the flags describe. The data determines a member's ID; the flags only say where it runs. A
 * copy of another member's data has that member's ID. Removing that ID would remove a healthy member, and starting
 * on the copy would create two processes that share one vote. */
#ifndef SERVER_STARTUP_IDENTITY_CHECK_H
#define SERVER_STARTUP_IDENTITY_CHECK_H

#include "server/member.h"

/* The ID of the member in the database's member list whose name and peer URLs match the flags. id is the ID in the
 * data, and is returned if no member matches better. */
uint64_t identity_from_flags(struct member *member, uint64_t id);

/* Exits if both the name and the peer URLs in the flags belong to another member, and neither to this one.
 * --force-new-cluster accepts any member's data, because it removes the others. */
void identity_check(struct member *member);

#endif

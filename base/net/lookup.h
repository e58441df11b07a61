/* Resolves a host name on a thread of its own. A lookup cannot be interrupted, and one that gets no response can take a
 * minute. On a shared pool, a few such lookups would delay every other name, and the process's exit.
 *
 * Any thread. */
#ifndef BASE_NET_LOOKUP_H
#define BASE_NET_LOOKUP_H

#include <netdb.h>

struct lookup;

/* Starts a lookup, or joins one for the same name and port that started less than a second ago and is still running.
 * That bounds the threads of a name that gets no response. NULL, with errno: no thread or descriptor is left. */
struct lookup *lookup_start(const char *host, int port);
/* Becomes readable when the lookup has ended, and stays so. It belongs to the lookup. */
int lookup_fd(const struct lookup *lookup);
/* Once the lookup has finished, returns getaddrinfo's result. *found is valid until lookup_release. */
int lookup_result(const struct lookup *lookup, const struct addrinfo **found);
/* May be called at any time, and does not wait for the lookup to finish. */
void lookup_release(struct lookup *lookup);

#endif

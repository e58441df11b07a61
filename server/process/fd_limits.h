/* Divides the process's file descriptor limit among files, client connections and HTTP connections. */
#ifndef SERVER_PROCESS_FD_LIMITS_H
#define SERVER_PROCESS_FD_LIMITS_H

#include <stddef.h>

/* Raises the soft limit to the hard limit, as Go's runtime does for etcd (systemd sets 1,024 and 524,288). The soft
 * limit protects programs that use select(), which kedge does not. Restore it before starting another program. */
void fd_limits_raise(void);

/* The connection limit of all listeners together. The remaining descriptors are reserved for the member's files and
 * outgoing connections. Otherwise any client could crash the member by making the next WAL segment or checkpoint
 * fail. Exits if the limit is too low. */
size_t fd_limits_for_connections(void);
/* The connection limit of one client listener: etcd's (limits.tsv), less the descriptors for leases. */
size_t fd_limits_for_clients(void);
/* The connection limit of one of `ports` peer and metrics listeners: enough for any cluster, but too low to lock
 * clients out. */
size_t fd_limits_for_http(size_t ports);
/* How many connections a follower may use for lease requests that it cannot batch. 0 if descriptors are scarce: it then
 * uses a few of the member's own. */
unsigned fd_limits_for_leases(void);

#endif

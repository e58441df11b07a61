/* Divides the process's file descriptor limit among files, client connections and HTTP connections. */
#ifndef SERVER_FD_LIMITS_H
#define SERVER_FD_LIMITS_H

#include <stddef.h>

/* The soft limit becomes the hard one, as Go's runtime does it for etcd: systemd gives 1,024 and 524,288. The soft one
 * is for programs that use select(), which this one does not. Whoever starts other programs gives it back to them. */
void fd_limits_raise(void);

/* Of all ports together. The rest is kept for the member's own files and the connections that it dials: without them
 * the next segment or checkpoint would end it, so whoever reaches a port could. Ends the process if there are too
 * few. */
size_t fd_limits_for_connections(void);
/* Of one port for clients, as many as etcd lets in (limits.tsv). */
size_t fd_limits_for_clients(void);
/* Of one of so many ports for members and metrics: enough for any cluster, and together too few to lock clients out. */
size_t fd_limits_for_http(size_t ports);

#endif

/* systemd notifications for a unit with Type=notify: datagrams to $NOTIFY_SOCKET, as in sd_notify(3). Does nothing
 * if the variable is not set. A separate thread sends them, so that a slow reader cannot block the core. */
#ifndef SERVER_NOTIFY_H
#define SERVER_NOTIFY_H

#include <stdbool.h>

/* The start begins. systemd ends a unit that isn't ready after 90 s, and a large store takes longer to convert: while
 * the start goes on, it is asked for more time each second. */
void notify_begin(void);
/* Does the start still go on (true, as after notify_begin), or does it wait for others to form a quorum? That is not
 * extended: etcd's would be ended too, and started again. */
void notify_busy(bool busy);
void notify_ready(void);
void notify_stopping(void);
/* Before the process ends: what was told is out, or nobody has taken it for a second. */
void notify_end(void);

#endif

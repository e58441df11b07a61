/* systemd notifications for a unit with Type=notify: datagrams to $NOTIFY_SOCKET, as in sd_notify(3). Does nothing
 * if the variable is not set. A separate thread sends them, so that a slow reader cannot block the core. */
#ifndef SERVER_PROCESS_NOTIFY_H
#define SERVER_PROCESS_NOTIFY_H

#include <stdbool.h>

/* Call when startup begins. systemd stops a unit that is not ready after 90 s, and converting a large database takes
 * longer, so the timeout is extended every second during startup. */
void notify_begin(void);
/* True while startup is making progress (as after notify_begin), false while it waits for a quorum or for the peers
 * that a repair needs. The timeout is not extended during that wait: systemd would restart etcd too. */
void notify_busy(bool busy);
void notify_ready(void);
void notify_stopping(void);
/* Call before exiting. Waits up to a second for pending notifications to be sent. */
void notify_end(void);

#endif

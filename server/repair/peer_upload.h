/* Streams a snapshot to a member that repairs itself, at the pace at which that member reads it (server/repair/peer_frame.h).
 *
 * Thread: the event loop. Workers generate the pages. */
#ifndef SERVER_REPAIR_PEER_UPLOAD_H
#define SERVER_REPAIR_PEER_UPLOAD_H

#include "base/net/http/http1.h"
#include "server/member/member.h"

struct peer_upload;

/* Responds with a snapshot of everything that is applied. *slot points to the upload until it ends, and is NULL
 * afterwards. Returns 0, or ERR_STOPPED without responding. */
int peer_upload_start(struct peer_upload **slot, struct member *member, struct http1_request *request, uint64_t to);
uint64_t peer_upload_receiver(const struct peer_upload *upload);
/* Aborts the upload and closes its connection. */
void peer_upload_cancel(struct peer_upload *upload, const char *reason);

#endif

/* Fetches a page from the HTTP endpoints on a server's client port, with the session's TLS settings. */
#ifndef CMD_COMMON_PAGE_H
#define CMD_COMMON_PAGE_H

#include "cmd/common/session.h"

struct page {
    int status;
    struct buffer body; /* at most about 16 MiB of it; the caller frees it, also after an error */
};

/* Returns NULL if there is a response, whatever its status. Otherwise returns the error, in the call's arena. */
const char *page_get(struct session *s, const char *endpoint, const char *path, uint64_t timeout_ms, struct page *out);

#endif

/* Gets a page of the console from the first endpoint that serves it, with the session's credentials.
 *
 * A fetch starts at the endpoint that responded last. If that one fails or is slow, the next one is asked as well.
 *
 * Thread: the event loop of the session's client. */
#ifndef CMD_KEDGECTL_CONSOLE_FETCH_H
#define CMD_KEDGECTL_CONSOLE_FETCH_H

#include "cmd/common/session.h"

struct fetch;

struct fetch_sources {
    struct session *session;
    struct loop *loop;
    struct tls *tls;
    struct client **clients; /* one for each endpoint; each keeps a token that its member accepts */
    size_t count, preferred;
    const char *login_error; /* set once a member has refused the password or the user's own token */
};

struct fetch_result {
    const char *error; /* each endpoint's failure; NULL if the other fields are set */
    const char *content_type, *policy;
    struct buffer *body;
};

/* Called once, never from fetch_start. The result and the fetch are freed when it returns. */
typedef void fetch_done(void *owner, const struct fetch_result *result);

/* Returns NULL or the error. Call fetch_close in either case, when no fetch is left. */
const char *fetch_open(struct fetch_sources *sources, struct session *session);
void fetch_close(struct fetch_sources *sources);
/* `target` must outlive the fetch. */
struct fetch *fetch_start(struct fetch_sources *sources, const char *target, fetch_done *done, void *owner);
/* Frees the fetch without calling `done`. */
void fetch_cancel(struct fetch *fetch);

#endif

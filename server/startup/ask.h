/* Blocking HTTP requests to other members' peer ports, for a member that is starting and serves nothing yet. */
#ifndef SERVER_STARTUP_ASK_H
#define SERVER_STARTUP_ASK_H

#include "base/net/http/http1_parse.h"
#include "server/config/config.h"

/* Zeroed, then at least url and path set. */
struct question {
    const char *url, *path;
    const char *headers; /* more lines, each with its "\r\n"; NULL = none */
    const char *body;    /* of a POST; NULL = the method is GET */
    /* Receives the body of a response with status 200 as it arrives, instead of `answer`. Returns NULL, or a failure that
     * ends the request. The timeout then limits each silence, not the whole request. */
    const char *(*receive)(void *arg, struct bytes data);
    void *arg;

    /* The result, in the arena. */
    bool over;
    const char *failure; /* NULL: a complete response with status 200 */
    int status;          /* 0: no complete response */
    struct bytes answer;
    struct http1_header *answer_headers;
    size_t answer_header_count;
};

/* Sends all requests at once, so that dead members cost one timeout together. Returns when all are over, or at the first
 * result that is `enough` (may be NULL). */
void ask_peers(const struct config *c, struct arena *arena, struct question *questions, size_t count,
               uint64_t timeout_ms, bool (*enough)(const struct question *question));

/* The value of a response header; empty if there is none. */
struct bytes question_header(const struct question *question, const char *name);
/* The same as a hexadecimal number; 0 if it is absent or malformed. */
uint64_t question_number(const struct question *question, const char *name);

#endif

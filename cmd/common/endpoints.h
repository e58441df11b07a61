/* Commands that ask each server: which ones, a client for one, and a question to all of them. */
#ifndef CMD_COMMON_ENDPOINTS_H
#define CMD_COMMON_ENDPOINTS_H

#include "cmd/common/session.h"

/* Opens the session, and gives the endpoints of the command line, or with --cluster the client URLs of all members,
 * NULL-terminated. 0, and the caller ends the session; or the status to end with, after a message. */
int endpoints_open(struct session *s, struct cli_call *call, const char *const **out, size_t *count);
/* The same for a session that is open. NULL, or the error. */
const char *endpoints_find(struct session *s, const char *const **out, size_t *count);
/* A client with the session's settings for one of them; the caller frees it. */
struct client *endpoints_client(const struct session *s, const char *endpoint);

/* What one of them said. Each is asked on a thread of its own, so that those that are dead are waited for all
 * together. */
struct endpoint_answer {
    const char *endpoint;
    const char *error;          /* NULL: there is a response */
    ProtobufCMessage *response; /* in the arena */
    uint64_t took_ns;
    struct arena arena; /* the answer's own */
};

struct endpoint_question {
    struct session_call what;
    const ProtobufCMessage *request;
    const ProtobufCMessageDescriptor *type;
    /* Called after the answer on its thread, with the client still connected. May be NULL. */
    void (*then)(const struct session *s, struct client *client, struct endpoint_answer *answer);
    bool at_once; /* who can't be reached is not waited for: it might be just starting */
};

/* Asks all of them; the answers are in the endpoints' order. endpoints_free gives them back. */
struct endpoint_answer *endpoints_ask(struct session *s, const char *const *endpoints, size_t count,
                                      const struct endpoint_question *question);
void endpoints_free(struct endpoint_answer *answers, size_t count);

#endif

/* The argument that selects a member: its hexadecimal ID, as in etcdctl, or its name.
 *
 * A word that can be an ID is sent as one, so it needs no other request and always means the member with that ID. It is
 * taken for a name only after the server has refused it, as with the name "abc". */
#ifndef CMD_KEDGECTL_COMMANDS_MEMBER_WORD_H
#define CMD_KEDGECTL_COMMANDS_MEMBER_WORD_H

#include "cmd/common/session.h"

struct member_action {
    /* Sends the request for this member. Returns NULL or the error, and may change *status from CLI_ERROR. */
    const char *(*send)(struct session *s, uint64_t id, void *state, int *status);
    void *state;
    int unknown_id;                         /* the server's error for an ID that no member has */
    const char *before_error, *after_error; /* etcdctl's text around Go's error for a word that is not an ID */
};

/* Runs the action for the member that the command's first argument selects. Returns 0 and sets *id, or prints an error
 * and returns an exit status. A name that several members have is refused. */
int member_word_run(struct session *s, const struct member_action *action, uint64_t *id);

#endif

/* Classifies why a member cannot be reached, so that the diagnosis can name the remedy. */
#include "base/text/escape.h"
#include "raft/peer/peer_impl.h"

static bool has(const char *text, const char *part)
{
    return strstr(text, part) != NULL;
}

/* The text may come from the other side. */
static void set(struct peer_failure *out, enum peer_cause cause, const char *text)
{
    out->cause = cause;
    escape_text_into(out->text, sizeof out->text, bytes_str(text));
}

void peer_failure_of_dial(struct peer_failure *out, enum net_failure kind, bool tls, const char *error)
{
    switch (kind) {
    case NET_FAILURE_LOOKUP:
        set(out, PEER_CAUSE_NAME_LOOKUP, error);
        break;
    case NET_FAILURE_NOT_LISTENING:
        set(out, PEER_CAUSE_NOT_LISTENING, error);
        break;
    case NET_FAILURE_NO_RESPONSE:
        set(out, PEER_CAUSE_NO_RESPONSE, error);
        break;
    case NET_FAILURE_NOT_TLS:
        set(out, PEER_CAUSE_PROTOCOL, "its peer URL is https, but it responds in plain text");
        break;
    case NET_FAILURE_EOF:
        /* A member sends no alert in these cases, so it looks like a TCP proxy that has no backend. */
        set(out, PEER_CAUSE_OTHER,
            tls ? "it closed the connection without a response; its log shows whether it rejects the address or the "
                  "serial number in this member's certificate"
                : "it closed the connection without a response; its peer URL is http, so check whether it expects TLS");
        break;
    default:
        set(out, net_failure_is_of_certificate(kind) ? PEER_CAUSE_CERTIFICATE : PEER_CAUSE_OTHER, error);
    }
}

void peer_failure_of_refusal(struct peer_failure *out, int status, const char *body)
{
    if (status == 410) {
        set(out, PEER_CAUSE_REMOVED, body);
    } else if (status == 412 && has(body, "cluster ID mismatch")) {
        set(out, PEER_CAUSE_CLUSTER_ID, body);
    } else if (has(body, "incompatible version") || has(body, "unsupported stream type")) {
        set(out, PEER_CAUSE_VERSION, body);
    } else if (status == 412 && has(body, "to field mismatch")) {
        set(out, PEER_CAUSE_OTHER, "a member with another ID responds at its peer URL");
    } else if (status == 404 && has(body, "sender not found")) {
        set(out, PEER_CAUSE_UNKNOWN_SENDER, "it does not know this member yet");
    } else if (status == 400 && has(body, "HTTPS")) {
        set(out, PEER_CAUSE_PROTOCOL, "its peer URL is http, but it expects TLS");
    } else {
        set(out, PEER_CAUSE_OTHER, "the server at its peer URL refuses the Raft stream");
    }
}

const struct peer_failure *peer_last_failure(const struct peer_transport *t, uint64_t id)
{
    const struct peer *peer = peer_find(t, id);
    return peer == NULL ? NULL : &peer->failure;
}

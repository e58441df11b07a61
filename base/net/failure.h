/* Why a connection failed, for code that must decide what to do next. The accompanying text is only for people. */
#ifndef BASE_NET_FAILURE_H
#define BASE_NET_FAILURE_H

#include <stdbool.h>

enum net_failure {
    NET_FAILURE_OTHER,
    NET_FAILURE_LOOKUP,         /* the host name did not resolve */
    NET_FAILURE_NOT_LISTENING,  /* the connection was refused, or the Unix socket does not exist */
    NET_FAILURE_NO_RESPONSE,    /* a timeout, or the host is unreachable */
    NET_FAILURE_EOF,            /* the peer closed the connection between two messages */
    NET_FAILURE_UNEXPECTED_EOF, /* the peer closed it in the middle of a message */
    NET_FAILURE_PROXY_DENIED,   /* the HTTP proxy responded with 403 or 407 */
    NET_FAILURE_NOT_TLS,        /* the peer does not speak TLS */
    NET_FAILURE_HANDSHAKE,      /* the two sides could not agree, or the peer sent an alert */
    NET_FAILURE_UNKNOWN_CA,     /* no trusted CA signed the peer's certificate */
    NET_FAILURE_EXPIRED,        /* the peer's certificate has expired or is not yet valid */
    NET_FAILURE_CERTIFICATE,    /* the peer's certificate is invalid for another reason */
    NET_FAILURE_REJECTED,       /* the peer sent an alert about this side's certificate */
};

static inline bool net_failure_is_of_certificate(enum net_failure kind)
{
    return kind >= NET_FAILURE_UNKNOWN_CA && kind <= NET_FAILURE_REJECTED;
}

#endif

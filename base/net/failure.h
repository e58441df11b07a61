/* Why a connection failed, for code that must decide what to do next. The accompanying text is only for people. */
#ifndef BASE_NET_FAILURE_H
#define BASE_NET_FAILURE_H

enum net_failure {
    NET_FAILURE_OTHER,
    NET_FAILURE_EOF,            /* the peer closed the connection between two messages */
    NET_FAILURE_UNEXPECTED_EOF, /* the peer closed it in the middle of a message */
    NET_FAILURE_PROXY_DENIED,   /* the HTTP proxy responded with 403 or 407 */
    NET_FAILURE_NOT_TLS,        /* the peer does not speak TLS */
    NET_FAILURE_HANDSHAKE,      /* the two sides could not agree, or the peer sent an alert */
    NET_FAILURE_UNKNOWN_CA,     /* no trusted CA signed the peer's certificate */
    NET_FAILURE_CERTIFICATE,    /* the peer's certificate is invalid for another reason */
};

#endif

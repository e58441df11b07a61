#!/bin/sh
# Functions for auth.rootPasswordSecret. The chart puts them before start.sh and members.sh.
# ETCDCTL_PASSWORD is the Secret's value, and ROOT_PASSWORD_SOURCE names the Secret and its key.

# Programs disagree on whether a newline, outer spaces or a byte order mark belong to a password. bcrypt takes at most 72 bytes.
check_password() {
    case ${ETCDCTL_PASSWORD-} in
    '') refuse "$ROOT_PASSWORD_SOURCE is missing or empty. Put the root password there." ;;
    *[[:cntrl:]]*) refuse "$ROOT_PASSWORD_SOURCE has a newline or another control character. Write it with printf, not echo." ;;
    ' '* | *' ' | "$(printf '\357\273\277')"*) refuse "$ROOT_PASSWORD_SOURCE has an outer space or a byte order mark. Remove it." ;;
    esac
    [ "$(printf %s "$ETCDCTL_PASSWORD" | wc -c)" -le 72 ] || refuse "$ROOT_PASSWORD_SOURCE is longer than 72 bytes. Choose a shorter password."
}

# Prints true or false, or nothing without a response. It needs no password.
auth_status() {
    env -u ETCDCTL_USER -u ETCDCTL_PASSWORD kedgectl auth status 2>/dev/null | sed -n 's/^Authentication Status: //p'
}

cluster_has_auth() {
    [ "$(ETCDCTL_ENDPOINTS=$CLUSTER_ENDPOINT auth_status)" = true ]
}

# One attempt to enable authentication. Several pods may make it at once: the cluster refuses these anonymous calls after the first success.
try_to_enable_auth() (
    status=$(auth_status)
    [ "$status" != true ] || exit 0
    [ "$status" = false ] || exit 1
    password=$ETCDCTL_PASSWORD
    unset ETCDCTL_USER ETCDCTL_PASSWORD
    # An existing root may have another password, or be unable to get one.
    kedgectl user delete root >/dev/null 2>&1 || true
    kedgectl role add root >/dev/null 2>&1 || true
    printf '%s\n' "$password" | kedgectl user add root --interactive=false && kedgectl user grant-role root root && kedgectl auth enable
)

# Runs kedge with these flags until authentication is enabled. It has no client or metrics port meanwhile, so it serves nobody else.
enable_auth_in_private() {
    cd "$VOLUME" || exit
    kedge "$@" --listen-client-urls=unix://setup:0 --listen-metrics-urls= &
    server=$!
    trap 'kill "$server"; wait; exit 1' TERM
    until sleep 1 && (unset ETCDCTL_CACERT ETCDCTL_CERT ETCDCTL_KEY && ETCDCTL_ENDPOINTS=unix://setup:0 try_to_enable_auth); do
        kill -0 "$server" 2>/dev/null || exit 1
        # A learner cannot tell, and its promotion needs its client port.
        ! cluster_has_auth || break
    done
    kill "$server"
    wait "$server" 2>/dev/null
    cd "$OLDPWD" || exit
}

# Returns once the member can start without serving anonymous clients. The arguments are kedge's flags.
# After the first time, the member starts whatever the Secret holds, so that a changed or deleted Secret cannot cost the quorum.
require_auth() {
    [ ! -e "$VOLUME/auth-enabled" ] || [ ! -e "$VOLUME/data" ] || return 0
    trap 'exit 1' TERM # process 1 ignores a signal that it does not handle
    # A member catches up with its cluster before it serves.
    if ! cluster_has_auth; then
        check_password
        echo "Enabling authentication before $POD_NAME serves clients."
        enable_auth_in_private "$@"
    fi
    touch "$VOLUME/auth-enabled"
}

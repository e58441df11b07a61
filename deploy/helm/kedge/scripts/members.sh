#!/bin/sh
# Brings the cluster's membership in line with MEMBERS, the release's comma-separated NAME=PEER_URL pairs.
#
#   check   runs before a change: refuses it if it is unsafe, and removes the members that it drops
#   grow    enables authentication if the release has a password, adds each missing member as a learner, and promotes it when it has caught up
#   wait    waits until every member is a healthy voter
#
# check compares with the installed release at run time, because Argo CD renders the chart without access to the cluster.
# INSTALLED is that release's MEMBERS. templates/_helpers.tpl explains the other variables.
set -eu
: "${INSTALLED=$MEMBERS}"
wanted=$(echo "$MEMBERS" | tr , ' ')
surplus=$(echo "$INSTALLED" | tr , '\n' | tail -n "+$(($(echo "$wanted" | wc -w) + 1))")

refuse() {
    printf '%s\n' "$@"
    exit 1
}

# Waiting does not help if the cluster refuses the credentials.
try_list() {
    list=$(kedgectl member list 2>&1) && return
    echo "$list" >&2
    case ${ROOT_PASSWORD_SOURCE+password}:$list in
    password:*"authentication failed"* | password:*"user name is empty"*)
        refuse "$ROOT_PASSWORD_SOURCE does not have the password of the cluster's user root." \
            "Put that password there, or see \"Change the password\" in the chart's reference." ;;
    *"user name is empty"*)
        refuse "The cluster has authentication enabled, but this release has no password." \
            "Set auth.rootPasswordSecret. To open the cluster instead, first run: kedgectl auth disable" ;;
    esac
    return 1
}

read_list() {
    until try_list; do sleep 1; done
}

# The functions below take NAME=PEER_URL pairs.
id_of() {
    echo "$list" | grep -F ", ${1#*=}," | cut -d , -f 1 | grep .
}

is_voter() {
    echo "$list" | grep -F ", ${1#*=}," | grep -q ', false$'
}

# A linearizable member list, unlike `endpoint health`, also succeeds during an alarm, which an upgrade may be fixing.
is_healthy() {
    url=${1#*=}
    ETCDCTL_ENDPOINTS=${url%:*}:2379 kedgectl member list >/dev/null
}

refuse_members_except() {
    others=$list
    for known; do
        others=$(echo "$others" | grep -vF ", ${known#*=}," || true)
    done
    [ -z "$others" ] || refuse "The cluster has members that this release would not run:" "$others" \
        "Raise replicas, or first remove each of them with: kedgectl member remove ID"
}

has_pods() {
    getent hosts "$PEER_DOMAIN" >/dev/null
}

check_certificates() {
    [ -n "${CA_SHA256-}" ] && [ -s "$ETCDCTL_CACERT" ] && has_pods || return 0
    [ "$(sha256sum <"$ETCDCTL_CACERT")" = "$CA_SHA256  -" ] || refuse "This change would replace the CA of a running cluster." \
        "Without access to the cluster, as in Argo CD, tls.source=helm renders a new CA every time. Use certManager or existing there." \
        "To replace the CA on purpose, first set stopped=true."
}

# Prints the ID of the next member to remove. One that is down goes first, so that no step lowers the share of healthy voters.
next_to_remove() {
    chosen=
    for member in $surplus; do
        id=$(id_of "$member") || continue
        chosen=$id
        is_healthy "$member" || break
    done
    [ -n "$chosen" ] && echo "$chosen"
}

# The attempts are limited, so that this Job does not remove members long after its upgrade has failed.
shrink() {
    failures=0
    while leaving=$(next_to_remove); do
        for member in $wanted; do
            if ! is_voter "$member" || ! is_healthy "$member"; then
                refuse "${member%%=*} would remain, but is not a healthy voter. Repair it before you lower replicas."
            fi
        done
        # The Service may still route to a member that was just removed.
        kedgectl member remove "$leaving" || failures=$((failures + 1))
        until sleep 1 && list=$(kedgectl member list); do
            failures=$((failures + 1))
            [ $failures -lt 20 ] || break
        done
        [ $failures -lt 20 ] || refuse "The member $leaving could not be removed. See kedgectl status, and try again."
    done
}

# The StatefulSet controller deletes the last pod without looking at the others, and goes on only when that pod is ready.
check_restart() {
    last=${wanted##* }
    [ "$last" != "$wanted" ] && is_voter "$last" || return 0
    kedgectl status --wait --wait-timeout 15s --safe-to-stop "$(id_of "$last")" ||
        refuse "Restarting ${last%%=*} would cost the quorum. Repair the other members first." \
            "If this change is the repair, see \"Upgrades and restarts\" in the chart's guide."
}

check() {
    # A rollback to a stopped revision needs a check only if it drops members, because nothing could remove them later.
    [ -z "${STOPPED-}" ] || [ -n "$surplus" ] || return 0
    if [ -n "${RESTORE_ATTEMPT-}" ] && [ "$RESTORE_ATTEMPT" != "${FINISHED-}" ]; then
        if [ "$RESTORE_ATTEMPT" != "${ATTEMPT-}" ] && has_pods; then
            refuse "A restore needs a stopped cluster. Set stopped=true, wait until the pods are gone, and try again."
        fi
        return
    fi
    [ "${INSTALLED%%,*}" = "${MEMBERS%%,*}" ] || refuse "Turning TLS on or off changes the peer URLs, which only a restore can do."
    [ -n "${STOPPED-}" ] || check_certificates
    # The Service may still route to a member that has just failed.
    if try_list || try_list || try_list; then
        # The change itself may create the Secret.
        [ -z "${ROOT_PASSWORD_SOURCE-}" ] || [ -z "${ETCDCTL_PASSWORD+set}" ] || check_password
        # shellcheck disable=SC2086 # one argument per member
        refuse_members_except $wanted $surplus
        shrink
        [ -n "${STOPPED-}" ] || check_restart
    elif [ -n "$surplus" ]; then
        refuse "The cluster does not respond, so no member can be removed. Keep replicas as it is until the cluster is back."
    else
        echo "The cluster does not respond. The change continues, because it may create or repair the cluster."
    fi
}

has_pod() {
    host=${1#*://}
    getent hosts "${host%:*}" >/dev/null
}

# Helm does not delete the Job of a failed upgrade. It must not add members that a later revision does not run.
grow() {
    # The members enable authentication only once, and an operator may have disabled it since.
    if [ -n "${ROOT_PASSWORD_SOURCE-}" ]; then
        check_password
        until try_to_enable_auth; do sleep 1; done
    fi
    for member in $wanted; do
        while read_list && ! id_of "$member" >/dev/null; do
            { has_pod "$member" && kedgectl member add "${member%%=*}" --learner --peer-urls "${member#*=}"; } || sleep 1
        done
        while read_list && ! is_voter "$member"; do
            if ! id_of "$member" >/dev/null; then
                echo "${member%%=*} was removed, so the scale-up is canceled."
                return
            fi
            kedgectl member add "${member%%=*}" --auto-promote --peer-urls "${member#*=}" || sleep 1
        done
    done
}

wait_for_members() {
    if [ -n "${ROOT_PASSWORD_SOURCE-}" ]; then
        check_password
        echo "Waiting until authentication is enabled."
        until [ "$(auth_status)" = true ]; do sleep 1; done
    fi
    for member in $wanted; do
        echo "Waiting for ${member%%=*}."
        # shellcheck disable=SC2086 # one argument per member
        until read_list && refuse_members_except $wanted && is_voter "$member" && is_healthy "$member"; do sleep 1; done
    done
}

case $1 in
check) check ;;
grow) grow ;;
wait) wait_for_members ;;
esac

#!/bin/sh
# Compares the cluster's membership with MEMBERS, the release's comma-separated NAME=PEER_URL pairs.
#
#   check   fails if the cluster has other members; with SHRINKING set, also if that cannot be ruled out
#   grow    adds each missing member as a learner, and promotes it when it has caught up
#   wait    waits until every member is a healthy voter
set -eu
wanted=$(echo "$MEMBERS" | tr , ' ')

refuse_others() {
    others=$list
    for known in $wanted; do
        others=$(echo "$others" | grep -vF ", ${known#*=}," || true)
    done
    [ -n "$others" ] || return 0
    echo "The cluster has members that this release would not run:"
    echo "$others"
    echo "Raise replicas, or first remove each of them with: kedgectl member remove ID"
    exit 1
}

read_list() {
    until list=$(kedgectl member list); do sleep 1; done
    refuse_others
}

is_voter() {
    echo "$list" | grep -F ", ${1#*=}," | grep -q ', false$'
}

case $1 in
check)
    if list=$(kedgectl member list); then
        refuse_others
    elif [ -n "${SHRINKING-}" ]; then
        echo "The cluster does not respond, so its members are unknown. Keep replicas as it is until the cluster is back."
        exit 1
    else
        echo "The cluster does not respond. The upgrade continues, because it may be the fix."
    fi
    ;;
grow)
    for member in $wanted; do
        while read_list && ! is_voter "$member"; do
            kedgectl member add "${member%%=*}" --auto-promote --peer-urls "${member#*=}" || sleep 1
        done
    done
    ;;
wait)
    for member in $wanted; do
        echo "Waiting for ${member%%=*}."
        while read_list && ! is_voter "$member"; do sleep 1; done
        url=${member#*=}
        # A linearizable member list, unlike `endpoint health`, also succeeds during an alarm, which an upgrade may be fixing.
        until ETCDCTL_ENDPOINTS=${url%:*}:2379 kedgectl member list >/dev/null; do sleep 1; done
    done
    ;;
esac

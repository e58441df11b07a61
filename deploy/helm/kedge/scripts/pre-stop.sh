#!/bin/sh
# The preStop hook of a member: keeps it running while the quorum needs it.
#
# READY_DOMAIN resolves while some member is ready and not terminating. If none is, the quorum is already lost or the whole cluster
# is being stopped. The hook also ends if it gets no verdict, so that a wrong certificate cannot block its own repair.
misses=0
while [ $misses -lt 5 ]; do
    misses=$((misses + 1))
    # The lookup comes first, because kedgectl takes its whole timeout once the quorum is gone.
    if getent hosts "$READY_DOMAIN"; then
        verdict=$(ETCDCTL_ENDPOINTS=$CLUSTER_ENDPOINT kedgectl status --safe-to-stop "$POD_NAME") && break
        case $verdict in
        *"needs 1 of 1 "*) break ;;
        *"is not safe to stop"*) misses=0 ;;
        esac
    fi
    sleep 2
done

#!/bin/sh
# The preStop hook of a member: keeps it running while the quorum needs it.
#
# READY_DOMAIN resolves while some member is ready and not terminating. If none is, the quorum is already lost or the whole cluster
# is being stopped. The hook also ends if it gets no verdict, so that a wrong certificate cannot block its own repair.
misses=0
while [ $misses -lt 5 ]; do
    verdict=$(ETCDCTL_ENDPOINTS=$CLUSTER_ENDPOINT kedgectl status --safe-to-stop "$POD_NAME") && break
    misses=$((misses + 1))
    case $verdict in
    *"needs 1 of 1 "*) break ;;
    *"is not safe to stop"*) getent hosts "$READY_DOMAIN" && misses=0 ;;
    esac
    sleep 2
done

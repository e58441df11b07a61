#!/bin/sh
# The command of a member's container. The arguments are kedge's flags.
#
# The permission to bootstrap ends when the ConfigMap NAME-finished changes (templates/bootstrap.yaml).
[ "$FINISHED" = "$FINISHED_BEFORE" ] || export ETCD_INITIAL_CLUSTER_STATE=existing

# kedge exits if the cluster has not added it yet, and Helm 4 fails an upgrade as soon as a pod is in CrashLoopBackOff.
if [ "$ETCD_INITIAL_CLUSTER_STATE" = existing ] && [ ! -e "$VOLUME/data" ]; then
    trap 'exit 1' TERM # process 1 ignores a signal that it does not handle
    while list=$(ETCDCTL_ENDPOINTS=$CLUSTER_ENDPOINT kedgectl member list) && ! echo "$list" | grep -qF "://$POD_NAME."; do
        echo "Waiting until the cluster has added $POD_NAME."
        sleep 2
    done
fi
exec kedge "$@"

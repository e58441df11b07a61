#!/bin/sh
# The command of a member's container. The arguments are kedge's flags.
#
# The permission to bootstrap ends when the ConfigMap NAME-finished changes (templates/bootstrap.yaml).
[ "$FINISHED" = "$FINISHED_BEFORE" ] || export ETCD_INITIAL_CLUSTER_STATE=existing

refuse() {
    printf '%s\n' "$@"
    exit 1
}

has_all_members() {
    [ "$(kedgectl member list 2>/dev/null | grep -c ', false$')" -ge "$(echo "$ETCD_INITIAL_CLUSTER" | tr , ' ' | wc -w)" ]
}

is_only_member() {
    [ "$(echo "$ETCD_INITIAL_CLUSTER" | tr , '\n' | cut -d = -f 1)" = "$POD_NAME" ]
}

record_restore() {
    echo "$1" >>"$VOLUME/restores" && sync "$VOLUME/restores" "$VOLUME" || exit
}

# Members with data from before a restore and members with data from after it would serve as two clusters behind one Service.
# Until all have joined, a restored member therefore starts only while restore.sh holds back the others.
unfinished=$VOLUME/data/restore-unfinished
token=$(cat "$VOLUME/data/restored-as" 2>/dev/null)
if [ -e "$unfinished" ]; then
    if [ "$token" != "$FINISHED_TOKEN" ] && { [ "$token" != "$RESTORE_TOKEN" ] || [ "${token%-*}" != "$RESTORE_ID" ]; }; then
        advice="with a new restore.id"
        [ "$token" != "$RESTORE_TOKEN" ] || advice="with that restore's values"
        refuse "$POD_NAME has data from the restore ${token%-*}, which did not finish. Stop the cluster, and start it $advice." \
            "If the other members serve the old data and you want to keep that, delete this pod and its claim instead."
    fi
    # Helm may have timed out, so the member does not rely on its record.
    { until has_all_members; do sleep 2; done && rm "$unfinished" && sync "$VOLUME/data"; } &
fi
# Earlier charts did not record a restore on the volume. The rollout of this chart does so before FINISHED_TOKEN appears.
if [ -n "$RESTORE_TOKEN" ] && [ -z "$FINISHED_TOKEN" ] && { [ "$FINISHED" = "$ATTEMPT" ] || [ "$token" = "$RESTORE_TOKEN" ]; }; then
    record_restore "$RESTORE_TOKEN"
fi
# A restore with fewer replicas leaves the other volumes as they were. The first member takes part in every restore.
if [ -n "$FINISHED_TOKEN" ] && [ "${POD_NAME##*-}" != 0 ] && ! grep -qsxF -e "$FINISHED_TOKEN" "$VOLUME/restores"; then
    [ ! -e "$VOLUME/data/member" ] || refuse "$POD_NAME has data from before the restore ${FINISHED_TOKEN%-*}." \
        "Delete this pod and its claim, so that the member joins the restored cluster."
    record_restore "$FINISHED_TOKEN"
fi

# kedge would refuse too, but only say that it found no other member.
if [ "$ETCD_INITIAL_CLUSTER_STATE" = existing ] && [ ! -e "$VOLUME/data" ] && is_only_member; then
    refuse "$POD_NAME has no data, and no other member to copy it from. It does not start an empty cluster." \
        "Restore a backup, as the chart's guide describes. To start without data, uninstall the release, delete its claim, and install it again."
fi
# kedge exits if the cluster has not added it yet, and Helm 4 fails an upgrade as soon as a pod is in CrashLoopBackOff.
if [ "$ETCD_INITIAL_CLUSTER_STATE" = existing ] && [ ! -e "$VOLUME/data" ]; then
    trap 'exit 1' TERM # process 1 ignores a signal that it does not handle
    while list=$(ETCDCTL_ENDPOINTS=$CLUSTER_ENDPOINT kedgectl member list) && ! echo "$list" | grep -qF "://$POD_NAME."; do
        echo "Waiting until the cluster has added $POD_NAME."
        sleep 2
    done
fi
if [ -n "${ROOT_PASSWORD_SOURCE-}" ]; then
    require_auth "$@"
else
    rm -f "$VOLUME/auth-enabled"
fi
exec kedge "$@"

#!/bin/sh
# The init container of a member. The arguments are those of `kedgeutl snapshot restore` that choose the backup.
#
# Only the first member restores, as a cluster of one. The others join it as learners, so they cannot get different data.
# RESTORE_TOKEN is ID-REVISION. FINISHED equals ATTEMPT once every member has joined (templates/bootstrap.yaml). A volume that is
# lost later is therefore filled by the cluster, and never from the backup.
set -eu
umask 077
cd "$VOLUME"
: "${RESTORE_TOKEN=}"
if [ "${RESTORE_TOKEN%-*}" != "$RESTORE_ID" ] || [ "${FINISHED-none}" = "${ATTEMPT-}" ] ||
    [ "$(cat data/restored-as 2>/dev/null)" = "$RESTORE_TOKEN" ]; then
    echo "No restore is pending."
    exit 0
fi

# The restore may have finished although Helm timed out. A volume that was lost since then is filled by the cluster.
# A cluster that refuses the password is running too.
has_lost_its_volume() {
    [ ! -e data ] && ETCDCTL_ENDPOINTS=$CLUSTER_ENDPOINT kedgectl member list 2>&1 |
        grep -qF -e ", started, $POD_NAME, " -e "authentication failed" -e "user name is empty"
}

is_added() {
    kedgectl member list 2>/dev/null | grep -F ", $PEER_URL," | grep -q ', unstarted, .*, true$'
}

# Process 1 ignores a signal that it does not handle, so a deleted pod would stay for its whole grace period.
trap 'exit 1' TERM
rm -rf restoring
if has_lost_its_volume || has_lost_its_volume; then # the Service may still route to this member's last pod
    mkdir restoring
elif [ "${POD_NAME##*-}" = 0 ]; then
    kedgeutl snapshot restore "$@" --data-dir restoring --name "$POD_NAME" --bump-revision=auto \
        --initial-cluster "$POD_NAME=$PEER_URL" --initial-advertise-peer-urls "$PEER_URL" --initial-cluster-token "$RESTORE_TOKEN"
else
    # If the restore fails, this member's data must stay in place.
    echo "Waiting until the restored cluster has added $POD_NAME."
    until is_added || has_lost_its_volume; do sleep 1; done
    mkdir restoring
fi
echo "$RESTORE_TOKEN" >restoring/restored-as
# start.sh reads these two.
touch restoring/restore-unfinished
echo "$RESTORE_TOKEN" >>restores
# The restored data may have authentication disabled (auth.sh).
rm -f auth-enabled
sync restoring/restored-as restoring restores .

trap '' TERM
[ ! -e data ] || mv -T data "data.before-$RESTORE_TOKEN"
mv -T restoring data
sync .
echo "$POD_NAME is ready to start. Its old data, if any, is in $VOLUME/data.before-$RESTORE_TOKEN."

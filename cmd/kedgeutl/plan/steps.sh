# shellcheck shell=sh disable=SC2029
# The functions in the commands that `kedgeutl init --update` prints. They run in this directory, under sh -e.
# --update overwrites this file.

# shellcheck source=/dev/null
. ./admin/env
config_dir=/etc/kedge
overwrite_edits=false
reminders=
trap 'printf %s "$reminders"' EXIT

fail() {
    printf '%s\n' "$@" >&2
    exit 1
}

# Prints a task for the operator now, and again at the end.
remind() {
    printf 'To do: %s\n' "$*"
    reminders="${reminders}To do: $*
"
}

quote() {
    printf "'%s'" "$(printf %s "$1" | sed "s/'/'\\\\''/g")"
}

# on HOST COMMAND...: without -n, ssh would read the commands that follow.
on() {
    ssh -n "root@$1" "$(shift && printf %s "$*")"
}

# holds HOST CONDITION: ends the run if the host is unreachable, because silence is not a no.
holds() {
    answer=$(on "$1" "if $2; then echo yes; else echo no; fi") || fail "Cannot reach $1."
    case $answer in
    *yes) return 0 ;;
    *no) return 1 ;;
    *) fail "$1 gave no answer." ;;
    esac
}

# has_data HOST WAL_DIR
has_data() {
    holds "$1" "ls $(quote "$2")/*.wal >/dev/null 2>&1" || { echo "$1 has no data in $2." && false; }
}

# has_member HOST ID DATA_DIR WAL_DIR
has_member() {
    has_data "$1" "$4" && holds "$1" \
        "runuser -u kedge -- kedge --check-config --data-dir $(quote "$3") --wal-dir $(quote "$4") 2>&1 | grep -q 'holds member $2 '"
}

# check_idle HOST
check_idle() {
    ! holds "$1" "systemctl is-active --quiet kedge" || fail "Another member runs on $1. Correct the address in cluster.yaml."
}

# check_gone CLIENT_URL
check_gone() {
    ! ETCDCTL_ENDPOINTS=$1 kedgectl endpoint status --command-timeout 2s >/dev/null 2>&1 ||
        fail "The member still runs at $1, so the new host has only a copy of its data. Remove that copy."
}

# Drops comments, quotes and spacing, and the settings that only a first start reads.
settings() {
    tr -d "\"'\r" | sed -E 's/(^| )#.*//; s/^ +| +$//g; s/: +/: /; /^(initial-cluster(-state)?:|bootstrap-file:|$)/d'
}

# check_host NAME HOST, for a member that could not report its files
check_host() {
    check_files "$1" "$2" name initial-advertise-peer-urls data-dir wal-dir
}

# check_new_host NAME HOST
check_new_host() {
    check_files "$1" "$2"
}

# check_files NAME HOST KEY...: the host's kedge.yaml, if any, is of this cluster, agrees in these keys, and has no edits.
check_files() {
    name=$1 host=$2
    shift 2
    if ! holds "$host" "test -e $config_dir/kedge.yaml"; then
        check_idle "$host"
        return
    fi
    theirs=$(on "$host" cat "$config_dir/kedge.yaml")
    for key in initial-cluster-token "$@"; do
        [ "$(printf '%s\n' "$theirs" | settings | grep "^$key:")" = "$(settings <"members/$name/kedge.yaml" | grep "^$key:")" ] ||
            fail "$host has another $key than cluster.yaml gives $name. Correct cluster.yaml, or move $config_dir away there."
    done
    "$overwrite_edits" || check_edits "$name" "$host" "$theirs"
}

# check_edits NAME HOST KEDGE_YAML: prints only keys, because a value may be a secret.
check_edits() {
    known=$(find . -name ca.crt -exec cat {} + | sort -u)
    ! on "$2" cat "$config_dir/ca.crt" | grep . | grep -qvxF -e "$known" ||
        fail "A CA was added to ca.crt on $2. Name its file as extra-cas in cluster.yaml, or drop it with --update --force."
    stamp=$(printf '%s\n' "$3" | head -n 1)
    [ "$stamp  -" != "# sha256 $(on "$2" "tail -n +2 $config_dir/kedge.yaml | sha256sum")" ] || return 0
    known=$(
        settings <"members/$1/kedge.yaml"
        sed -n '/^settings:/,/^[a-z]/p' cluster.yaml | settings # for spellings such as 8GiB
        for file in previous/*/members/"$1"/kedge.yaml; do
            [ ! -e "$file" ] || [ "$(head -n 1 "$file")" != "$stamp" ] || settings <"$file"
        done
    )
    edits=$(printf '%s\n' "$3" | settings | grep -vxF -e "$known" | cut -d : -f 1)
    [ -z "$edits" ] || fail "These settings were edited in $config_dir/kedge.yaml on $2:" "$edits" \
        "Put those that you want to keep into cluster.yaml. Then run --update --force."
}

# send NAME HOST COMMANDS: runs the commands in a temporary copy of the member's files, which never has bootstrap/pending.
send() {
    tar -cC "members/$1" --owner=kedge --group=kedge ca.crt member.crt member.key kedge.yaml kedge.env | ssh "root@$2" "set -e
        [ -d $config_dir ] || install -d -o kedge -g kedge -m 700 $config_dir
        new=\$(mktemp -d $config_dir/.new.XXXXXX)
        trap 'rm -r \$new' EXIT
        chmod 755 \$new
        cd \$new
        tar -x
        sync ca.crt member.crt member.key kedge.yaml kedge.env
        $3"
}

# copy_certificates NAME HOST
copy_certificates() {
    send "$1" "$2" "mv ca.crt member.crt member.key .."
    echo "Copied the certificates of $1 to $2."
}

# check_and_copy NAME HOST [kedge.env]: replaces the files only if kedge --check-config accepts the new ones, in the
# unit's environment. The host keeps its kedge.env unless that is named.
check_and_copy() {
    send "$1" "$2" "[ -n '${3-}' ] || [ ! -e ../kedge.env ] || cp -p ../kedge.env .
        install -o kedge -m 600 /dev/null check.yaml
        install -o kedge -m 600 kedge.env check.env
        sed -E 's#$config_dir/(ca.crt|member.crt|member.key)#./\\1#' kedge.yaml >check.yaml
        [ ! -e /etc/default/kedge ] || { echo; cat /etc/default/kedge; } >>check.env
        [ -d /var/lib/kedge ] || install -d -o kedge -g kedge -m 700 /var/lib/kedge
        runuser -u kedge -- sh -ac '. ./check.env; ETCD_CONFIG_FILE=check.yaml kedge --check-config' >report 2>&1 ||
            { cat report >&2; echo 'The files on $2 were not replaced.' >&2; exit 1; }
        [ ! -e ../kedge.yaml ] || cmp -s kedge.yaml ../kedge.yaml || cp -p ../kedge.yaml ../kedge.yaml.previous
        mv ca.crt member.crt member.key kedge.yaml kedge.env .."
    echo "Checked the files of $1, and copied them to $2."
}

# retire HOST PEER_URLS: the address may belong to another member's host by now.
retire() {
    on "$1" "grep ^initial-advertise-peer-urls: $config_dir/kedge.yaml | grep -qF $(quote "${2%%,*}") ||
        { echo 'The kedge.yaml on this host is not that of the member to remove.' >&2; exit 1; }
        systemctl disable --now kedge"
}

retire_if_reachable() {
    retire "$@" || remind "If the old member's host $1 returns, run there: systemctl disable --now kedge"
}

# The cluster refuses a membership change until its members have been connected for five seconds.
retry() {
    deadline=$(($(date +%s) + 60))
    until output=$("$@" 2>&1); do
        [ "$(date +%s)" -lt "$deadline" ] || fail "$output"
        sleep 1
    done
    printf '%s\n' "$output" | grep ^Member || :
}

# promote NAME PEER_URLS: waits until the learner has caught up. After a restore, a learner promotes itself.
promote() {
    echo "If $1 does not join, journalctl -u kedge on its host says why."
    kedgectl member add "$1" --auto-promote --timeout 30m --peer-urls "$2" >/dev/null ||
        kedgectl member list | grep -F ", $1, $2, " | grep -q 'false$'
    echo "$1 is a voter."
}

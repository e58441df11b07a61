# shellcheck shell=sh disable=SC2029
# The functions in the commands that `kedgeutl init --update` prints. They run in this directory, under sh -e.
# --update overwrites this file.

# shellcheck source=/dev/null
. ./admin/env
config_dir=/etc/kedge
overwrite_edits=false
awaits_restart=false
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

# A dead host may drop packets, and ssh would then wait silently for minutes.
connect() {
    ssh -oConnectTimeout=15 -oServerAliveInterval=15 "$@"
}

# on HOST COMMAND...: without -n, ssh would read the commands that follow.
on() {
    connect -n "root@$1" "$(shift && printf %s "$*")"
}

# output_of HOST COMMAND: leaves out what root's shell prints when it starts.
output_of() {
    all=$(on "$1" "echo; echo kedge-output; $2") || return
    printf '%s\n' "$all" | sed '1,/^kedge-output$/d'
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

# is_reachable NAME HOST
is_reachable() {
    on "$2" true || { remind "Cannot reach $2, so $1 stays down. Run --update again when that host is back." && false; }
}

# check_directory CHECKSUM NAME...
check_directory() {
    checksum=$1
    shift
    names=$*
    check_unchanged
}

check_unchanged() {
    [ "$checksum" = "$(for each in $names; do
        cat cluster.yaml
        (cd "members/$each" && cat ca.crt member.crt member.key kedge.yaml kedge.env)
    done 2>/dev/null | sha256sum | cut -c -16)" ] ||
        fail "$PWD has changed since these commands were printed. Run --update again."
}

# check_members ID...
check_members() {
    list=$(kedgectl member list)
    [ "$(printf '%s\n' "$list" | cut -d , -f 1 | sort)" = "$(printf '%s\n' "$@" | sort)" ] ||
        fail "The members have changed since these commands were printed. Run --update again."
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

# check_idle HOST: a unit is only "activating" while its member waits for a quorum, and between failed starts.
check_idle() {
    ! holds "$1" "systemctl is-active --quiet kedge || systemctl is-active kedge | grep -q activating" ||
        fail "kedge already runs on $1. Correct the address in cluster.yaml, or stop it there."
}

# responds CLIENT_URL TIMEOUT
responds() {
    ETCDCTL_ENDPOINTS=$1 kedgectl endpoint status --command-timeout "$2" >/dev/null 2>&1
}

# check_gone CLIENT_URL
check_gone() {
    ! responds "$1" 2s || fail "The member still runs at $1, so the new host has only a copy of its data. Remove that copy."
}

# has_no_leader ID: the member must say so itself, and for longer than an election takes.
has_no_leader() {
    for pause in 0 3; do
        sleep "$pause"
        kedgectl status -w json 2>/dev/null | grep -q "{\"id\":\"$1\",[^}]*\"role\":\"no leader\"" || return 1
    done
}

# Drops comments, quotes and spacing, and the settings that only a first start reads.
settings() {
    tr -d "\"'\r" | sed -E 's/(^| )#.*//; s/^ +| +$//g; s/: +/: /; /^(initial-cluster(-state)?:|bootstrap-file:|$)/d'
}

# read_host HOST: sets $theirs to the host's kedge.yaml, if it has one.
read_host() {
    theirs=$(output_of "$1" "[ ! -e $config_dir/kedge.yaml ] || cat $config_dir/kedge.yaml")
}

# their KEY
their() {
    printf '%s\n' "$theirs" | settings | grep "^$1:"
}

# agrees NAME KEY
agrees() {
    [ "$(their "$2")" = "$(settings <"members/$1/kedge.yaml" | grep "^$2:")" ]
}

# came_from_here HOST FILE [NAME]: this directory has the host's file, or once had it.
came_from_here() {
    sum=$(output_of "$1" "cat $config_dir/$2 2>/dev/null | sha256sum") || fail "Cannot reach $1."
    find . -path "*/${3-*}/$2" -exec sha256sum {} + | grep "^${sum%% *} " >/dev/null
}

# check_host NAME HOST [edited]: with "edited", --update has seen the edits of kedge.yaml, and cluster.yaml has them.
check_host() {
    check_files "$1" "$2" "${3-}" name
}

# check_silent_host NAME HOST, for a member that could not report its files
check_silent_host() {
    check_files "$1" "$2" "" name initial-advertise-peer-urls data-dir wal-dir
}

# check_new_host NAME HOST [edited]
check_new_host() {
    check_files "$1" "$2" "${3-}"
    agrees "$1" name || check_idle "$2"
}

# check_files NAME HOST EDITED KEY...: the host's files, if any, are of this cluster, agree in these keys, and came from here.
check_files() {
    name=$1 host=$2 edited=$3
    shift 3
    read_host "$host" || fail "Cannot reach $host."
    if [ -z "$theirs" ]; then
        came_from_here "$host" member.crt "$name" || check_idle "$host"
    else
        for key in initial-cluster-token "$@"; do
            agrees "$name" "$key" ||
                fail "$host has another $key than cluster.yaml gives $name. Correct cluster.yaml, or move $config_dir away there."
        done
    fi
    "$overwrite_edits" || check_certificates "$name" "$host"
    "$overwrite_edits" || [ -z "$theirs" ] || [ -n "$edited" ] || check_edits "$name" "$host" "$theirs"
}

# check_certificates NAME HOST: the certificate vouches for its key, which a clone of this directory may never have had.
check_certificates() {
    for file in member.crt member.key; do
        ! came_from_here "$2" $file || break
        ! holds "$2" "test -s $config_dir/$file" ||
            fail "$file on $2 did not come from $PWD. If there is a newer copy of this directory, use that." \
                "To keep the host's certificate and key, copy them to members/$1. --update --force replaces them."
    done
    known=$(find . -name ca.crt -exec cat {} + | sort -u)
    cas=$(output_of "$2" "[ ! -e $config_dir/ca.crt ] || sed -n /^-----BEGIN/,/^-----END/p $config_dir/ca.crt")
    ! printf %s "$cas" | grep -qvxF -e "$known" ||
        fail "A CA was added to ca.crt on $2. Name its file as extra-cas in cluster.yaml, or drop it with --update --force."
}

# check_edits NAME HOST KEDGE_YAML: prints only keys, because a value may be a secret.
check_edits() {
    stamp=$(printf '%s\n' "$3" | head -n 1)
    [ "$stamp" = "${stamp#\# sha256 }" ] || find . -name kedge.yaml -exec cat {} + | grep -xF "$stamp" >/dev/null ||
        fail "kedge.yaml on $2 did not come from $PWD. Use the newest copy of this directory, or --update --force."
    [ "$stamp  -" != "# sha256 $(output_of "$2" "tail -n +2 $config_dir/kedge.yaml | sha256sum")" ] || return 0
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
    check_unchanged
    tar -cC "members/$1" --owner=kedge --group=kedge ca.crt member.crt member.key kedge.yaml kedge.env | connect "root@$2" "set -e
        [ -d $config_dir ] || install -d -o kedge -g kedge -m 700 $config_dir
        new=\$(mktemp -d $config_dir/.new.XXXXXX)
        trap 'rm -r \$new' EXIT
        cd \$new
        tar -x
        chmod 600 member.key kedge.yaml kedge.env
        chmod 644 ca.crt member.crt
        chmod 755 .
        sync ca.crt member.crt member.key kedge.yaml kedge.env
        $3"
}

# replace NAME HOST FILES: also adds a kedge.env if the host has none. The secrets that stay become private, unless that
# could keep the member from reading them.
replace() {
    send "$1" "$2" "[ -e ../kedge.env ] || cp -p kedge.env ..
        for file in $3; do
            [ ! -e ../\$file ] || cmp -s \$file ../\$file || cp -p ../\$file ../\$file.previous
        done
        for file in ../member.key.previous ../kedge.env.previous ../kedge.env; do
            [ ! -e \$file ] || [ \$file = ../kedge.env -a \$(stat -c %u \$file) != \$(stat -c %u member.key) ] || chmod o= \$file
        done
        mv $3 .."
}

# copy_certificates NAME HOST
copy_certificates() {
    replace "$1" "$2" "ca.crt member.crt member.key"
    echo "Copied the certificates of $1 to $2."
}

# copy_files NAME HOST [kedge.env]: the host keeps its kedge.env unless that is named.
copy_files() {
    replace "$1" "$2" "ca.crt member.crt member.key kedge.yaml ${3-}"
    echo "Copied the files of $1 to $2."
}

# Prints the host's command for check_config. Up to 0.3.0, kedge has no --env-file, and gets only the variables whose
# values have no backslash and no quotes inside.
check_command() {
    cat <<'END'
if kedge --help 2>&1 | grep -q -e --env-file; then exec kedge --check-config --env-file check.env; fi
tr -d '\r' <check.env | sed -nE "s/^ *([A-Za-z_][A-Za-z0-9_]*)=[\"']?([^\"'\\]*)[\"']? *$/\1=\2/p" | {
    while IFS= read -r variable; do export "$variable"; done
    kedge --check-config
}
END
}

# check_config NAME HOST [kedge.env]: sets $report to what kedge --check-config says of the new files, in the unit's environment.
check_config() {
    report=$(send "$1" "$2" "[ -n '${3-}' ] || [ ! -e ../kedge.env ] || cp -p ../kedge.env .
        install -o kedge -m 600 /dev/null check.yaml
        install -o kedge -m 600 kedge.env check.env
        sed -E 's#$config_dir/(ca.crt|member.crt|member.key)#./\\1#' kedge.yaml >check.yaml
        [ ! -e /etc/default/kedge ] || { printf '\\n\\n'; cat /etc/default/kedge; } >>check.env
        printf '\\n\\nETCD_CONFIG_FILE=check.yaml\\n' >>check.env
        [ -d /var/lib/kedge ] || install -d -o kedge -g kedge -m 700 /var/lib/kedge
        runuser -u kedge -- sh -c $(quote "$(check_command)") 2>&1") || accept_backup_errors "$@"
    echo "Checked the new files of $1 on $2."
    printf '%s\n' "$report" | sed -n '/^[^ ]/h; G; s/\nwarning:.*//p' >&2 # with their indented lines
}

# accept_backup_errors NAME HOST [kedge.env]: a member works without its backups, so their errors stop only a change that may
# have caused them, on a member that runs.
accept_backup_errors() {
    [ "$(printf '%s\n' "$report" | grep '^error: ' | cut -d : -f 2 | sort -u)" = " backups" ] ||
        fail "$report" "The files on $2 were not replaced."
    if ! "$overwrite_edits" && holds "$2" "systemctl is-active --quiet kedge"; then
        read_host "$2"
        { [ -z "${3-}" ] && agrees "$1" backup-dir && agrees "$1" backup-credentials; } ||
            fail "$report" "The files on $2 were not replaced, because they change the backup destination or kedge.env." \
                "Correct or undo that change, or run --update --force."
    fi
    printf '%s\n' "$report" | sed -n '/^[^ ]/h; G; s/\nerror:.*//p' | sed 's/^error:/warning:/' >&2
    remind "$1 cannot take backups. Repair the backup destination on $2."
}

# revive NAME HOST ID CLIENT_URL, for a member that has data and did not respond. It may still run, and vote.
revive() {
    check_config "$1" "$2"
    read_host "$2"
    [ -n "$theirs" ] || "$overwrite_edits" || printf %s "$report" | grep -q "holds member $3 " ||
        fail "$2 has no kedge.yaml, and its data may not be that of $1. If it is, run --update --force."
    if holds "$2" "systemctl is-active --quiet kedge"; then
        copy_certificates "$1" "$2"
        for pause in 0 1 2; do
            sleep "$pause"
            ! responds "$4" 1s || { remind "$1 responds now. Run --update again." && return; }
        done
        if ! kedgectl status --wait --wait-timeout 10s --safe-to-stop "$3" >/dev/null 2>&1; then
            leave_restart_to_operator "$1" "$2"
            return
        fi
        on "$2" systemctl stop kedge
    elif [ "$(printf '%s\n' "$theirs" | settings)" != "$(settings <"members/$1/kedge.yaml")" ]; then
        on "$2" systemctl stop kedge # a start does nothing to a unit that still waits for its first quorum
    fi
    copy_files "$1" "$2"
    on "$2" systemctl enable --now --no-block kedge
}

# leave_restart_to_operator NAME HOST: only one host gets files that no member has run with yet.
leave_restart_to_operator() {
    ! "$awaits_restart" || return 0
    awaits_restart=true
    copy_files "$1" "$2"
    remind "$1 runs but does not respond, and the quorum may need it. If you accept an interruption, restart kedge on $2." \
        "Then run --update again."
}

# is_old_host PEER_URLS, after read_host: the address may belong to another member or cluster by now.
is_old_host() {
    agrees "${names%% *}" initial-cluster-token && their initial-advertise-peer-urls | tr ' ,' '\n' | grep -qxF "${1%%,*}"
}

# check_old_host HOST PEER_URLS
check_old_host() {
    read_host "$1" || fail "Cannot reach $1."
    is_old_host "$2" || fail "The kedge.yaml on $1 is not that of the member to remove. Stop that member yourself."
}

# retire HOST PEER_URLS
retire() {
    check_old_host "$@"
    on "$1" systemctl disable --now kedge
}

retire_if_reachable() {
    echo "Trying to reach the old host $1."
    if ! read_host "$1"; then
        remind "If the old member's host $1 returns, run there: systemctl disable --now kedge"
    elif is_old_host "$2"; then
        retire "$@"
    else
        echo "$1 no longer has the files of the member to remove, so nothing is stopped there."
    fi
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

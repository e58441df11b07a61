# shellcheck shell=sh disable=SC2086,SC2154
# Each object has a number. A task is a function that takes one, and can be repeated.
manager=kedge-undelete
failures= # as TASK:NUMBER
newline='
'
created=$newline # a name can have spaces
retrying=
waits=0
trap 'unanswered=1' USR1

# define NUMBER NAME NAMESPACE KEY BLOCKERS BETA_KIND, with the object's JSON as input.
define() { eval "name$1=\$2 namespace$1=\$3 key$1=\$4 blockers$1=\$5 beta_kind$1=\$6 json$1=\$(cat)"; }
load() { eval "name=\$name$1 namespace=\$namespace$1 key=\$key$1 blockers=\$blockers$1 beta_kind=\$beta_kind$1 compared=\${compared$1-}"; }
objects() { for number; do eval "printf '%s\n' \"\$json$number\""; done; }

# A failed request must not look like an empty field, also inside a condition.
field() { kubectl get "$@" --ignore-not-found || kill -USR1 $$; }
complain() { echo "Error: $*" >&2 && false; }
stop() {
    echo "Error: $*. The restore is incomplete: write a new script with kedgectl undelete, and read its warnings." >&2
    exit 1
}
is_patient() { [ $((waits += 1)) -le 30 ]; }

# After a failure, the object's later tasks wait for the second attempt.
try() {
    unanswered=
    case "$failures " in
    *":$2 "*) false ;;
    *) "$1" "$2" && [ -z "$unanswered" ] ;;
    esac || failures="$failures $1:$2"
}

is_blocked() {
    load "$1"
    for blocker in $blockers; do
        case "$failures " in *" $blocker "*) return 0 ;; esac
    done
    return 1
}

is_created() {
    load "$1"
    case $created in *"$newline$key$newline"*) ;; *) false ;; esac
}

# Whether this script or an earlier one has created the object, and has not yet given it back to its managers.
is_ours() {
    is_created "$1" || [ -n "$(field "$name" --namespace="$namespace" --show-managed-fields \
        -o "jsonpath={.metadata.managedFields[?(@.manager==\"$manager\")].manager}")" ]
}

# amend NUMBER PATCH [FLAG]. The object may be gone again, like a finished Job whose TTL has expired.
amend() {
    load "$1"
    printf '%s\n' "$2" | kubectl patch "$name" --namespace="$namespace" --type=merge --patch-file=/dev/stdin \
        --field-manager="$manager" ${3-} || [ -z "$(field "$name" --namespace="$namespace" -o name)" ]
}

# Whether a deployment has applied the object since an earlier run. Its records are newer, so this removes only our own.
yields() {
    ! is_created "$1" || return
    # shellcheck disable=SC2016
    records=$(field "$name" --namespace="$namespace" --show-managed-fields -o 'go-template={{range $i, $m := .metadata.managedFields}}
        {{- if eq .manager "'$manager'"}}ours={{$i}}{{else if not .subresource}}{{.operation}} {{.fieldsV1}}{{end}}{{println}}{{end}}')
    printf '%s\n' "$records" | grep -qE '^Apply |last-applied-configuration' || return
    for index in $(printf '%s\n' "$records" | sed -n 's/^ours=//p' | sort -rn); do
        path=/metadata/managedFields/$index
        kubectl patch "$name" --namespace="$namespace" --type=json \
            -p '[{"op":"test","path":"'$path'/manager","value":"'$manager'"},{"op":"remove","path":"'$path'"}]' || unanswered=1
    done
}

# Creates the objects on standard input, and never changes an existing one. The argument says what an unknown field means.
send() {
    kubectl create -f - --validate="$1" --field-manager="$manager" -o \
        'go-template={{.apiVersion}}/{{.kind}}/{{with .metadata.namespace}}{{.}}{{end}}/{{.metadata.name}}{{println}}'
}

note_created() {
    [ -z "$1" ] || printf '%s\n' "$1" | sed 's/$/ created/'
    created=$created$1$newline
}

all_exist() {
    ending=$(objects "$@" | kubectl get -f - -o 'jsonpath={..deletionTimestamp}' 2>/dev/null) && [ -z "$ending" ]
}

# The API server can store a version that it does not serve. Prints the served one in that case.
served_version() {
    [ -z "$beta_kind" ] || objects "$1" | kubectl create -f - --dry-run=client --validate=false >/dev/null 2>&1 ||
        kubectl api-resources --api-group="${key%%/*}" --no-headers | awk -v kind="$beta_kind" '$NF == kind {print $(NF - 2)}'
}

create_one() {
    load "$1"
    case $(kubectl get "$name" --namespace="$namespace" --ignore-not-found -o 'jsonpath={.kind}/{.metadata.deletionTimestamp}') in
    ?*/) [ -z "$compared" ] || try same_data "$1" && return ;;
    ?*/?*) complain "$name is still terminating" || return ;;
    esac
    ! is_blocked "$1" || return
    version=$(served_version "$1")
    if [ -n "$version" ]; then
        # A field that the other version lacks must not get lost.
        objects "$1" | sed "s|^{\"apiVersion\":\"[^\"]*\"|{\"apiVersion\":\"$version\"|" | send strict >/dev/null || return
    else
        [ -n "$retrying" ] && objects "$1" | send warn >/dev/null || return
    fi
    note_created "$key"
}

same_data() {
    # shellcheck disable=SC2016
    format='go-template={{define "line"}}{{.metadata.name}} {{with .spec}}{{.volumeName}}{{end}}
        {{- if ne (print .type) "kubernetes.io/service-account-token"}}
        {{- range $k, $v := .data}} {{printf "%q=%q" $k $v}}{{end}}
        {{- range $k, $v := .binaryData}} {{printf "%q=%q" $k $v}}{{end}}{{end}}{{println}}{{end}}
        {{- range .items}}{{template "line" .}}{{else}}{{template "line" .}}{{end}}'
    live=$(objects "$@" | kubectl get -f - -o "$format") &&
        old=$(objects "$@" | kubectl create -f - --dry-run=client --validate=false -o "$format") && [ "$live" = "$old" ]
}

# create CHECK NUMBER...: CHECK is same_data or true, and applies to the objects that exist already.
create() {
    check=$1 batch='' rest=''
    shift
    for each; do is_blocked "$each" || batch="$batch $each"; done
    [ -z "$batch" ] || note_created "$(objects $batch | send warn)"
    for each; do is_created "$each" || rest="$rest $each"; done
    if [ -z "$rest" ] || { all_exist $rest && "$check" $rest; }; then
        return
    fi
    for each in $rest; do
        [ "$check" = true ] || eval "compared$each=1"
        try create_one "$each"
    done
}

# Prints the first failure of each object.
report() {
    seen=
    for failure in $failures; do
        case "$seen " in *" ${failure#*:} "*) continue ;; esac
        seen="$seen ${failure#*:}"
        load "${failure#*:}"
        case $failure in
        create_one:*) why="was not created" && is_blocked "${failure#*:}" && why="waits for its data above" ;;
        same_data:*) why="exists with other data or another volume" ;;
        *) why="needs a step that failed" ;;
        esac
        echo "  $name${namespace:+ --namespace $namespace} $why"
    done
}

finish() {
    again=$failures failures='' retrying=1
    [ -z "$again" ] || echo "Trying once more what has failed."
    for failure in $again; do try "${failure%:*}" "${failure#*:}"; done
    if [ -z "$failures" ]; then
        echo Done.
        exit 0
    fi
    {
        echo "The restore is incomplete. Everything else is back, but these objects remain:"
        report
        echo "Fix the errors above or the objects in this script, and run it again."
        echo "If the cluster has changed, write a new script with kedgectl undelete, and read its warnings."
    } >&2
    exit 1
}

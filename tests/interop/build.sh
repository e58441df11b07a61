#!/bin/sh
# Builds the official etcd, etcdctl and etcdutl, at the version that go.mod
# pins, and the runners (differential, faults) into build/interop/bin/. The
# official programs are built only if missing or if the pins changed; the
# runners always go through the compiler's cache.
#
#   build.sh              all of these
#   build.sh older        etcd and etcdutl 3.5 and 3.6 as well (etcd35/ and
#                         etcd36/ hold their pins), for the tests in migrate/
#                         and tests/e2e/restore/restore_tools_test.py
#   build.sh etcd36       etcd 3.6 as well
#   build.sh robustness   etcd's robustness suite and etcd 3.6 as well, for
#                         robustness/run
#   build.sh kubernetes   Kubernetes' control plane as well (ten minutes, the
#                         folder kubernetes holds its pins), for
#                         tests/e2e/kubernetes/control_plane_test.py
#   build.sh kubernetes138  kube-apiserver138 as well (ten minutes)
#   build.sh controlplane  the load generator for real API servers as well
#   build.sh versitygw    a store of objects as well, for tests/e2e/backup/versitygw_test.py
#   build.sh soak         the soak test as well
#   build.sh workloads    the client of tests/bench/survey as well
#
# Several targets can be given at once.
set -eu

for target in "$@"; do
	case $target in
	older | etcd36 | robustness | kubernetes | kubernetes138 | controlplane | versitygw | soak | workloads) ;;
	*)
		echo "build.sh: unknown target $target (older, etcd36, robustness, kubernetes, kubernetes138, controlplane, versitygw, soak, workloads)" >&2
		exit 2
		;;
	esac
done
targets=" $* "
wants() {
	case $targets in
	*" $1 "*) return 0 ;;
	*) return 1 ;;
	esac
}

cd "$(dirname "$0")"
root=$(cd ../.. && pwd)
bin=${INTEROP_BIN:-$root/build/interop/bin}
PATH=$PATH:/usr/local/go/bin
export PATH
export GOTOOLCHAIN=local CGO_ENABLED=0 GOFLAGS="-mod=readonly -trimpath -buildvcs=false -p=2"
export GOGC=400 # saves the compiler CPU time
mkdir -p "$bin"

# build NAME PACKAGE [LINKER FLAG]: compiles beside the target and renames, so
# that a program is never seen half written by another build that runs meanwhile.
# Without inlining, Go compiles in half the time; no benchmark uses those.
build() {
	case $1 in
	versitygw | etcd36 | etcdutl3? | kubectl | kube-*[a-z]) nice go build -gcflags='all=-l -dwarf=false' -gcflags=std= -ldflags="-w ${3-}" -o "$bin/.$1.$$" "$2" ;;
	*) nice go build -o "$bin/.$1.$$" "$2" ;;
	esac
	mv "$bin/.$1.$$" "$bin/$1"
}

# official NAME FOLDER PACKAGE [LINKER FLAG]: one at the version that the folder pins.
official() {
	stamp=$(cat "$2/go.mod" "$2/go.sum" | cksum)${4-}
	if [ ! -x "$bin/$1" ] || [ "$(cat "$bin/.$1.stamp" 2>/dev/null || true)" != "$stamp" ]; then
		(cd "$2" && build "$1" "$3" "${4-}")
		printf '%s\n' "$stamp" >"$bin/.$1.stamp"
	fi
}

# The robustness suite skips a cluster unless every member responds on its
# failpoint port. So its etcd 3.6 has gofail's HTTP server, with no failpoints.
etcd36_with_gofail() (
	source=$(mktemp -d)
	trap 'rm -rf "$source"' EXIT
	cp etcd36/go.mod "$source"
	{ cat etcd36/go.sum && grep '^go.etcd.io/gofail ' robustness/go.sum; } >"$source/go.sum"
	gofail=$(cd robustness && go list -m -f '{{.Path}}@{{.Version}}' go.etcd.io/gofail)
	cd "$source"
	go mod edit -require "$gofail"
	cat >main.go <<-'END'
		package main

		import (
			"os"

			"go.etcd.io/etcd/server/v3/etcdmain"
			_ "go.etcd.io/gofail/runtime"
		)

		func main() { etcdmain.Main(os.Args) }
	END
	build etcd36-gofail .
)

# The suite's proxy puts each network error into a channel that nothing reads.
# When 16 are waiting, it accepts no more connections, and a restarted member
# stays cut off. So the suite is built with a larger channel.
robustness_suite() (
	cd robustness
	copy=$root/build/interop/robustness
	go mod download go.etcd.io/etcd/pkg/v3
	rm -rf "$copy" && mkdir -p "$copy"
	cp -R --no-preserve=mode "$(go list -m -f '{{.Dir}}' go.etcd.io/etcd/pkg/v3)" "$copy/pkg"
	sed -i 's/make(chan error, 16)/make(chan error, 1<<16)/' "$copy/pkg/proxy/server.go"
	grep -q '1<<16' "$copy/pkg/proxy/server.go" || { echo "build.sh: the robustness suite's proxy has changed" >&2 && exit 1; }
	cp go.mod go.sum "$copy"
	cd "$copy"
	go mod edit -replace go.etcd.io/etcd/pkg/v3=./pkg
	nice go test -vet=off -c -o "$bin/.robustness.$$" go.etcd.io/etcd/tests/v3/robustness
	mv "$bin/.robustness.$$" "$bin/robustness"
)

official etcd . go.etcd.io/etcd/server/v3
official etcdctl . go.etcd.io/etcd/etcdctl/v3
official etcdutl . go.etcd.io/etcd/etcdutl/v3
if wants older; then
	official etcd35 etcd35 go.etcd.io/etcd/server/v3
	official etcdutl35 etcd35 go.etcd.io/etcd/etcdutl/v3
	official etcdutl36 etcd36 go.etcd.io/etcd/etcdutl/v3
fi
if wants older || wants etcd36; then
	official etcd36 etcd36 go.etcd.io/etcd/server/v3
fi
if wants robustness; then
	etcd36_with_gofail
	robustness_suite
fi
if wants kubernetes; then
	# Without this, the API server reports v0.0.0, and Helm refuses the chart.
	version=$(cd kubernetes && go list -m -f '{{.Version}}' k8s.io/kubernetes)
	for name in kube-apiserver kube-controller-manager kube-scheduler kubectl; do
		official $name kubernetes k8s.io/kubernetes/cmd/$name "-X=k8s.io/component-base/version.gitVersion=$version"
	done
fi
if wants kubernetes138; then
	official kube-apiserver138 kubernetes138 k8s.io/kubernetes/cmd/kube-apiserver
fi
if wants controlplane; then
	build controlplane ./controlplane
fi
if wants versitygw; then
	official versitygw versitygw github.com/versity/versitygw/cmd/versitygw
fi
if wants soak; then
	build soak ./soak
	cc -shared -fPIC -O2 -Wall -o "$bin/.probe.$$" ../harness/preload/soak_probe.c
	mv "$bin/.probe.$$" "$bin/soak-probe.so"
fi
if wants workloads; then
	build workloads ./workloads
fi
for runner in differential faults; do
	build "$runner" "./$runner"
done

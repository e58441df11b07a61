// Command workloads is the client of tests/bench/survey. It sends the same requests to kedge and to etcd with etcd's own client
// library. It fails on errors and on wrong counts; ../differential compares the results themselves.
//
// usage: workloads [flags] WORKLOAD ADDRESS...
//
// The first address is the leader's. The sizes in the names of the rows are those of -scale=1.
package main

import (
	"context"
	"crypto/tls"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	v3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"kedge/tests/interop/cluster"
)

var (
	scale     = flag.Float64("scale", 1, "multiplies the size of the workload")
	seed      = flag.Uint64("seed", 1, "selects the random mix")
	roundTrip = flag.Duration("round-trip", 2*time.Millisecond, "what the workload `delay` adds")

	ctx       context.Context
	addresses []string
	identity  *tls.Config
)

var workloads = map[string]func(*v3.Client){
	"ranges": ranges, "writes": writes, "watches": watches, "history": history, "leases": leases, "locks": locks, "auth": auth,
	"cluster": administration, "age": age, "cold": cold, "churn": churn, "holes": holes, "latency": latency, "distant": distant,
	"objects": createObjects, "mix": mix, "commit": commit,
}

func main() {
	var files transport.TLSInfo
	flag.StringVar(&files.TrustedCAFile, "cacert", "", "the members' CA certificate")
	flag.StringVar(&files.CertFile, "cert", "", "the client's certificate")
	flag.StringVar(&files.KeyFile, "key", "", "the client's key")
	flag.Parse()
	run := workloads[flag.Arg(0)]
	if flag.NArg() < 2 || (run == nil && flag.Arg(0) != "delay") {
		log.Fatal("usage: workloads [flags] WORKLOAD ADDRESS...")
	}
	addresses = flag.Args()[1:]
	if run == nil {
		delay()
		return
	}
	var cancel func()
	ctx, cancel = context.WithTimeout(context.Background(), 30*time.Minute)
	defer cancel()
	identity = must(files.ClientConfig())
	run(dial(addresses[0]))
}

// delay slows down the packets of the addresses until standard input ends. It needs a network namespace of the caller's own.
func delay() {
	defer must(cluster.Delay(addresses, *roundTrip))()
	fmt.Println("ready")
	must(io.Copy(io.Discard, os.Stdin))
}

func dial(address string) *v3.Client { return dialAs(address, "") }

// dialAs returns once the connection works. A user's password is the user's name.
func dialAs(address, user string) *v3.Client {
	config := v3.Config{Endpoints: []string{"https://" + address}, TLS: identity, Logger: zap.NewNop(), Username: user, Password: user}
	c := must(v3.New(config))
	revision(c)
	return c
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func expect[T comparable](got, want T) {
	if got != want {
		panic(fmt.Sprintf("got %v, but expected %v", got, want))
	}
}

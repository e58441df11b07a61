package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"kedge/tests/interop/apiserver"
	"kedge/tests/interop/history"
	"kedge/tests/interop/member"
)

const loadPrefix = "/load/"

// kubernetes is a real kube-apiserver with a client, and the load of kedgectl check kubernetes.
type kubernetes struct {
	site     *site
	server   *apiserver.Server
	history  *history.History
	values   atomic.Int64
	stopWork context.CancelFunc
	workers  sync.WaitGroup
}

func (s *site) newKubernetes() (*kubernetes, error) {
	directory := filepath.Join(s.scratch, "apiserver")
	if err := os.Mkdir(directory, 0o700); err != nil {
		return nil, err
	}
	server, err := apiserver.New(s.apiserver, directory, s.path("kube-apiserver.log"), s.launcher)
	if err != nil {
		return nil, err
	}
	s.cleanups = append(s.cleanups, server.Stop)
	return &kubernetes{site: s, server: server}, nil
}

func (k *kubernetes) start(h *history.History) error {
	s := k.site
	var ctx context.Context
	ctx, k.stopWork = context.WithCancel(s.ctx)
	k.history = h
	k.workers.Go(func() { every(ctx, time.Second, func() { k.runLoad(ctx) }) })
	k.workers.Go(func() {
		every(ctx, 500*time.Millisecond, func() { _, _ = k.write(ctx, fmt.Sprint("c", k.values.Load()%20)) }) // faults make some fail
	})
	// kube-apiserver exits if the store does not serve while it starts, and a kubelet would restart it.
	return s.until("kube-apiserver", patience, func() error {
		k.server.Stop()
		return k.server.Start(s.ctx, nodes(s.members()[:3]), "--etcd-cafile="+s.path("client/ca.crt"), "--etcd-certfile="+s.path("client/client.crt"),
			"--etcd-keyfile="+s.path("client/client.key"), "--etcd-compaction-interval="+compactionInterval.String())
	})
}

func (k *kubernetes) stop() {
	k.stopWork()
	k.workers.Wait()
	k.server.Stop()
}

func (k *kubernetes) restart() error {
	k.stop()
	return k.start(k.history)
}

type object struct {
	Metadata struct{ Name, ResourceVersion string }
}

func (k *kubernetes) write(ctx context.Context, name string) (written object, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	body := fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":%q},"data":{"value":"%d"}}`, name, k.values.Add(1))
	if err := k.server.Call(ctx, http.MethodPatch, apiserver.ConfigMaps+"/"+name+"?fieldManager=soak", body, &written); err != nil {
		return written, err
	}
	revision, err := strconv.ParseInt(written.Metadata.ResourceVersion, 10, 64)
	k.history.AddForeignWrite("/registry/configmaps/default/"+name, revision)
	k.site.counts.add("writes through kube-apiserver", 1)
	return written, err
}

// checkCache writes an object, and finds it in a list from the watch cache.
func (k *kubernetes) checkCache() error {
	return k.site.until("kube-apiserver", patience, func() error {
		written, err := k.write(k.site.ctx, "last")
		if err != nil {
			return err
		}
		var list struct{ Items []object }
		path := apiserver.ConfigMaps + "?resourceVersionMatch=NotOlderThan&resourceVersion=" + written.Metadata.ResourceVersion
		if err := k.server.Call(k.site.ctx, http.MethodGet, path, "", &list); err != nil {
			return err
		}
		if !slices.Contains(list.Items, written) {
			k.site.failures.add("kube-apiserver wrote %v, and then listed %v", written, list.Items)
		}
		return nil
	})
}

// runLoad ignores the check's own result, because faults make requests fail. Events must still come in order.
func (k *kubernetes) runLoad(ctx context.Context) {
	s := k.site
	if member.RunCommand(ctx, s.results, s.command(ctx, "kedgectl", "del", loadPrefix, "--prefix")) != nil { // a run that was cut short leaves its keys
		return
	}
	command := s.command(ctx, "kedgectl", "check", "kubernetes", "--prefix="+loadPrefix, fmt.Sprint("--nodes=", s.nodes),
		"--pods-per-node=5", "--duration=1m", "-w", "json")
	var out bytes.Buffer
	command.Stdout = &out
	_ = member.RunCommand(ctx, s.results, command)
	var result struct {
		Writes     int
		OutOfOrder int `json:"events_out_of_order"`
	}
	if json.Unmarshal(out.Bytes(), &result) == nil {
		s.counts.add("writes of the Kubernetes load in runs that finished", result.Writes)
	}
	if result.OutOfOrder > 0 {
		s.failures.add("the Kubernetes load got events out of order: %s", &out)
	}
}

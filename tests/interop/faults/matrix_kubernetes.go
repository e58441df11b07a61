package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"kedge/tests/interop/apiserver"
	"kedge/tests/interop/member"
)

const (
	// A create moves the revision between any two GETs of a quiet resource, so each of them waits for a progress notification.
	createInterval = 60 * time.Millisecond
	// kube-apiserver requests a resource's progress at most every 100 ms, which delays only a GET that closely follows another.
	getsPerResource    = 8
	writtenGetInterval = 200 * time.Millisecond
	slowGet            = time.Second
)

// Each resource's watch lands on a random member. With this many, every member has about a third of them.
var (
	writtenResources = resourcePaths("/api/v1 configmaps secrets serviceaccounts endpoints", "/apis/coordination.k8s.io/v1 leases",
		"/apis/rbac.authorization.k8s.io/v1 roles /clusterroles", "/apis/networking.k8s.io/v1 networkpolicies", "/apis/policy/v1 poddisruptionbudgets")
	quietResources = resourcePaths(
		"/api/v1 pods podtemplates services replicationcontrollers persistentvolumeclaims limitranges resourcequotas /nodes /persistentvolumes",
		"/apis/apps/v1 deployments replicasets statefulsets daemonsets controllerrevisions", "/apis/batch/v1 jobs cronjobs",
		"/apis/autoscaling/v2 horizontalpodautoscalers", "/apis/discovery.k8s.io/v1 endpointslices",
		"/apis/networking.k8s.io/v1 ingresses /ingressclasses", "/apis/rbac.authorization.k8s.io/v1 rolebindings /clusterrolebindings",
		"/apis/storage.k8s.io/v1 csistoragecapacities /storageclasses /csidrivers /csinodes /volumeattachments",
		"/apis/node.k8s.io/v1 /runtimeclasses", "/apis/scheduling.k8s.io/v1 /priorityclasses", "/apis/certificates.k8s.io/v1 /certificatesigningrequests")
)

// resourcePaths expands lists of an API group's path and its resources. A leading slash marks a cluster-scoped resource.
func resourcePaths(groups ...string) (paths []string) {
	for _, group := range groups {
		words := strings.Fields(group)
		for _, resource := range words[1:] {
			if !strings.HasPrefix(resource, "/") {
				resource = "/namespaces/default/" + resource
			}
			paths = append(paths, words[0]+resource)
		}
	}
	return paths
}

// kubernetesClient creates and GETs objects through a real kube-apiserver.
type kubernetesClient struct {
	call func(ctx context.Context, method, path, body string, result any) error
	stop func()

	newest atomic.Pointer[string] // the path of the object whose create was acknowledged last

	mu        sync.Mutex
	latencies []time.Duration // of the GETs that succeeded
	slow      map[string]int  // GETs by resource, which shows whose watch the fault affected
	stale     []string
}

func (t *trial) startAPIServer(ctx context.Context) error {
	if err := t.chooseTargets(ctx); err != nil {
		return err
	}
	directory, err := os.MkdirTemp(t.scratch, "apiserver-")
	if err != nil {
		return err
	}
	launcher, files := t.newLauncher(), filepath.Join(t.logs, "kube-apiserver")
	server, err := apiserver.New(t.matrix.matrix.apiserver, directory, files+".log", launcher)
	if err != nil {
		return err
	}
	var balancer *member.Process
	k := &kubernetesClient{call: server.Call, slow: map[string]int{}, stop: func() {
		server.Stop()
		if balancer != nil {
			balancer.Close()
		}
	}}
	t.client = k
	// A balancer gives each position the same resources every time, so the target needs the same position in both clusters.
	nodes := slices.Concat(t.targets, t.others())
	if t.down != nil {
		nodes = append(nodes, t.down)
	}
	endpoints, balancer, err := t.cell.way.open(ctx, launcher, files, nodes)
	if err != nil {
		return err
	}
	if err := server.Start(ctx, nil, "--etcd-servers=http://"+strings.Join(endpoints, ",http://")); err != nil {
		return err
	}
	return k.warmUp(ctx)
}

// warmUp proves that every resource exists, because a GET cannot tell a missing resource from a missing object.
func (k *kubernetesClient) warmUp(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for _, resource := range quietResources {
		err = errors.Join(err, k.call(ctx, http.MethodGet, resource+"?resourceVersion=0", "", nil))
	}
	for i, resource := range writtenResources {
		err = errors.Join(err, k.create(ctx, resource, fmt.Sprint("first-", i)))
	}
	return err
}

func (k *kubernetesClient) create(ctx context.Context, resource, name string) error {
	err := k.call(ctx, http.MethodPost, resource, fmt.Sprintf(`{"metadata":{"name":%q,"annotations":{"k":%q}}}`, name, object), nil)
	if err == nil {
		path := resource + "/" + name
		k.newest.Store(&path)
	}
	return err
}

func (k *kubernetesClient) get(ctx context.Context, path string, exists bool) error {
	start := time.Now()
	err := k.call(ctx, http.MethodGet, path, "", nil)
	took := time.Since(start)
	k.mu.Lock()
	defer k.mu.Unlock()
	if err != nil && strings.HasPrefix(err.Error(), "404 ") {
		if exists {
			k.stale = append(k.stale, path)
		} else {
			err = nil
		}
	}
	if err == nil {
		k.latencies = append(k.latencies, took)
	}
	if err != nil || took >= slowGet {
		k.slow[filepath.Base(filepath.Dir(path))]++
	}
	return withoutURL(err)
}

// withoutURL lets the notes count equal errors of different objects together.
func withoutURL(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return err
}

// milliseconds returns the latency with this rank. Failed GETs rank last, and count as timeouts.
func (k *kubernetesClient) milliseconds(rank int) float64 {
	if rank >= len(k.latencies) {
		return 1000 * requestTimeout.Seconds()
	}
	return 1000 * k.latencies[rank].Seconds()
}

func (k *kubernetesClient) run(ctx context.Context, duration time.Duration) score {
	creates, gets := newOpenLoop(duration), newOpenLoop(duration)
	creates.every(ctx, createInterval, "create", func(ctx context.Context, i int) error {
		return withoutURL(k.create(ctx, writtenResources[i%len(writtenResources)], fmt.Sprint("object-", i)))
	})
	gets.every(ctx, createInterval, "quiet GET", func(ctx context.Context, i int) error {
		sleep(ctx, createInterval/2)
		return k.get(ctx, quietResources[i/getsPerResource%len(quietResources)]+"/absent", false)
	})
	gets.every(ctx, writtenGetInterval, "written GET", func(ctx context.Context, _ int) error {
		return k.get(ctx, *k.newest.Load(), true)
	})
	s, read := creates.wait(), gets.wait()
	slices.Sort(k.latencies)
	s.Gets, s.Stale = read.Success, float64(len(k.stale))
	// The median omits failures. When a member is silent, about half of all GETs are slow or fail, and chance would decide it.
	s.GetMedian = k.milliseconds(len(k.latencies) / 2)
	if s.Gets < 10 { // the few that arrived before an outage say nothing about it
		s.GetMedian = 1000 * requestTimeout.Seconds()
	}
	// The p99 includes them, so that failing fast cannot improve it.
	s.GetP99 = k.milliseconds(gets.tally.sent * 99 / 100)
	if len(k.stale) > 0 {
		s.Wrong = []string{fmt.Sprintf("%d GETs missed an acknowledged create, the first of them %s", len(k.stale), k.stale[0])}
	}
	s.errors += read.errors
	for _, resource := range slices.Sorted(maps.Keys(k.slow)) {
		s.errors += fmt.Sprintf("%4d slow or failed GETs of %s\n", k.slow[resource], resource)
	}
	return s
}

func (k *kubernetesClient) close() { k.stop() }

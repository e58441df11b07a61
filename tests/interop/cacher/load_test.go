package cacher

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"kedge/tests/interop/apiserver"
)

const (
	secrets  = "/api/v1/namespaces/default/secrets"
	selector = "?labelSelector=checked"
	// An update that hangs must not keep its client from writing to the next leader.
	updateLimit = 500 * time.Millisecond
	// A read outlasts a fault, because the first responses of a resumed member are the most likely to be stale.
	readLimit = 10 * time.Second
)

var names = []string{"a", "b", "c"}

type configMap struct {
	Metadata struct {
		Name            string
		ResourceVersion int64 `json:",string"`
	}
	Data struct{ Value string }
}

// body makes an unconditional update if the version is 0.
func body(name, value string, version int64) string {
	condition := ""
	if version != 0 {
		condition = fmt.Sprintf(`,"resourceVersion":"%d"`, version)
	}
	return fmt.Sprintf(`{"metadata":{"name":%q,"labels":{"checked":""}%s},"data":{"value":%q}}`, name, condition, value)
}

// load records what the clients of all API servers were told.
type load struct {
	servers []*apiserver.Server
	began   time.Time
	values  atomic.Int64
	clients sync.WaitGroup

	mu      sync.Mutex
	history []operation
	control []operation // GETs with resourceVersion=0, which may be stale
	reads   map[int]int // successful consistent GETs and lists, by API server
}

// startLoad runs clients until the context ends. Readers and writers are separate, so that reads continue while writes hang.
func startLoad(ctx context.Context, servers []*apiserver.Server) *load {
	l := &load{servers: servers, began: time.Now(), reads: map[int]int{}}
	var clients uint64
	repeat := func(meanPause time.Duration, request func(name string)) {
		clients++
		random := rand.New(rand.NewPCG(*seed, clients))
		l.clients.Go(func() {
			for ctx.Err() == nil {
				request(names[random.IntN(len(names))])
				time.Sleep(time.Duration(random.Int64N(2 * int64(meanPause))))
			}
		})
	}
	for server := range servers {
		for range 2 {
			repeat(20*time.Millisecond, func(name string) { l.get(ctx, server, name) })
		}
		repeat(50*time.Millisecond, func(string) { l.list(ctx, server) })
		repeat(50*time.Millisecond, func(name string) { l.update(ctx, server, name, operation{}) })
		repeat(100*time.Millisecond, func(name string) {
			if current, ok := l.get(ctx, server, name); ok {
				l.update(ctx, server, name, current)
			}
		})
		repeat(200*time.Millisecond, func(name string) { l.getAnyVersion(ctx, server, name) })
		repeat(30*time.Millisecond, func(string) { l.updateSecret(ctx, server) })
	}
	return l
}

// call returns an operation with the request's times.
func (l *load) call(ctx context.Context, server int, method, path, body string, result any) (operation, bool) {
	limit := updateLimit
	if method == http.MethodGet {
		limit = readLimit
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	start := time.Since(l.began)
	err := l.servers[server].Call(ctx, method, path, body, result)
	return operation{server: server, start: start, end: time.Since(l.began)}, err == nil
}

func (o operation) thatRead(kind kind, c configMap) operation {
	o.kind, o.name, o.value, o.version = kind, c.Metadata.Name, c.Data.Value, c.Metadata.ResourceVersion
	return o
}

func (l *load) get(ctx context.Context, server int, name string) (operation, bool) {
	var result configMap
	o, ok := l.call(ctx, server, http.MethodGet, apiserver.ConfigMaps+"/"+name, "", &result)
	if !ok {
		return o, false
	}
	o = o.thatRead(get, result)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.history = append(l.history, o)
	l.reads[server]++
	return o, true
}

func (l *load) getAnyVersion(ctx context.Context, server int, name string) {
	var result configMap
	if o, ok := l.call(ctx, server, http.MethodGet, apiserver.ConfigMaps+"/"+name+"?resourceVersion=0", "", &result); ok {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.control = append(l.control, o.thatRead(get, result))
	}
}

func (l *load) list(ctx context.Context, server int) {
	var result struct{ Items []configMap }
	o, ok := l.call(ctx, server, http.MethodGet, apiserver.ConfigMaps+selector, "", &result)
	if !ok {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range names {
		// A missing item reads as the empty value, which nobody writes.
		var item configMap
		item.Metadata.Name = name
		for _, c := range result.Items {
			if c.Metadata.Name == name {
				item = c
			}
		}
		l.history = append(l.history, o.thatRead(list, item))
	}
	l.reads[server]++
}

// update is conditional on the version that the read returned, unless that is the zero operation.
func (l *load) update(ctx context.Context, server int, name string, read operation) {
	var result configMap
	value := fmt.Sprint(l.values.Add(1))
	o, ok := l.call(ctx, server, http.MethodPut, apiserver.ConfigMaps+"/"+name, body(name, value, read.version), &result)
	o.kind, o.name, o.value, o.replaces, o.version, o.failed = update, name, value, read.value, result.Metadata.ResourceVersion, !ok
	l.mu.Lock()
	defer l.mu.Unlock()
	l.history = append(l.history, o)
}

// updateSecret advances the store's revision without an event for ConfigMaps, so that their readers need a progress notification.
func (l *load) updateSecret(ctx context.Context, server int) {
	text := fmt.Sprintf(`{"metadata":{"name":"s%d"},"stringData":{"value":"%d"}}`, server, l.values.Add(1))
	l.call(ctx, server, http.MethodPut, fmt.Sprintf("%s/s%d", secrets, server), text, nil)
}

// servedSince reports whether every API server has completed an update and a GET that started after the given time.
func (l *load) servedSince(since time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	served := map[operation]bool{}
	for _, o := range l.history {
		if o.start > since.Sub(l.began) && !o.failed && o.kind != list {
			served[operation{kind: o.kind, server: o.server}] = true
		}
	}
	return len(served) == 2*len(l.servers)
}

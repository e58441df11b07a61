package main

import (
	"fmt"
	"slices"
	"sync"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

// A ledger checks lists, events and the stored keys against an application's acknowledged writes. Each write has a key of its own.
type ledger struct {
	mu         sync.Mutex
	writes     []acknowledgment
	events     []int64
	staleLists []string
}

type acknowledgment struct {
	key      string
	revision int64
}

func (l *ledger) acknowledge(key string, revision int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writes = append(l.writes, acknowledgment{key, revision})
}

func (l *ledger) watched(revision int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events = append(l.events, revision)
}

// expectList returns the check for a list that starts now.
func (l *ledger) expectList() reporter {
	l.mu.Lock()
	defer l.mu.Unlock()
	written := int64(len(l.writes))
	return func(_ uint64, keys int64) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if keys < written {
			l.staleLists = append(l.staleLists, fmt.Sprintf("a list had %d keys after %d acknowledged writes", keys, written))
		}
	}
}

// violations describes the stale lists and the lost writes. A library that retries may have written a key more than once.
func (l *ledger) violations(stored []*mvccpb.KeyValue) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	found := slices.Clone(l.staleLists)
	for _, w := range l.writes {
		if !slices.ContainsFunc(stored, func(kv *mvccpb.KeyValue) bool {
			return string(kv.Key) == w.key && string(kv.Value) == w.key && kv.CreateRevision <= w.revision && w.revision <= kv.ModRevision
		}) {
			found = append(found, fmt.Sprintf("the write of %s at revision %d is lost", w.key, w.revision))
		}
	}
	return found
}

// skipped counts the writes that the watch has passed without an event.
func (l *ledger) skipped() (count int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, w := range l.writes {
		if len(l.events) > 0 && w.revision < slices.Max(l.events) && !slices.Contains(l.events, w.revision) {
			count++
		}
	}
	return count
}

package main

import (
	"context"
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestKubernetesCellsCoverEveryPairOfValues(t *testing.T) {
	cells := kubernetesCells(regexp.MustCompile(""), false)
	want := func(pattern string) {
		if !slices.ContainsFunc(cells, func(c cell) bool { return regexp.MustCompile(pattern).MatchString(c.String()) }) {
			t.Errorf("no cell matches %s", pattern)
		}
	}
	for _, way := range []string{"endpoints", "haproxy", "grpc-proxy"} {
		want("^none/" + way + "/")
		for _, f := range kubernetesFaults()[1:] {
			want("^" + f.name + "/" + way + "/")
			for _, situation := range []string{"leader/up", "follower/up"} {
				want("^" + f.name + "/.*/" + situation)
			}
			if f != partition && f.name != "pause" {
				want("^" + f.name + "/.*/(all/up|down)")
			}
		}
		for _, situation := range []string{"leader/up", "follower/up", "leader/down", "follower/down", "all/up"} {
			want("^[^n].*/" + way + "/" + situation)
		}
	}
}

// scoreGets runs the load against a server that acknowledges every create, and gives this response to every GET.
func scoreGets(t *testing.T, response error) score {
	k := &kubernetesClient{slow: map[string]int{}, call: func(_ context.Context, method, _, _ string, _ any) error {
		if method == http.MethodGet {
			return response
		}
		return nil
	}}
	if err := k.create(t.Context(), writtenResources[0], "first"); err != nil {
		t.Fatal(err)
	}
	return k.run(t.Context(), writtenGetInterval)
}

func TestFailingFastDoesNotImproveTheLatency(t *testing.T) {
	if s := scoreGets(t, errors.New("500 Internal Server Error")); s.Success != 100 || s.Gets != 0 || s.GetP99 != 10000 || s.Stale != 0 {
		t.Errorf("got %+v, want all creates, no GETs, a p99 of 10 s and nothing stale", s)
	}
}

func TestOneStaleGetFailsEvenADeliberateRefusal(t *testing.T) {
	good, stale := scoreGets(t, nil), scoreGets(t, errors.New("404 Not Found"))
	if good.Stale != 0 || stale.Stale != 1 {
		t.Fatalf("got %v and %v stale GETs, want 0 and 1", good.Stale, stale.Stale)
	}
	cells := kubernetesCells(regexp.MustCompile("^disk-full/endpoints/all/up$"), true)
	store := &results{rounds: map[string][]round{cells[0].String(): {{good, good}, {stale, good}, {good, good}}}}
	var out strings.Builder
	if worse, _ := store.report(&out, cells); worse != 1 || !strings.Contains(out.String(), "1 GETs missed an acknowledged create") {
		t.Errorf("got %d worse, want 1 for the stale GET:\n%s", worse, &out)
	}
}

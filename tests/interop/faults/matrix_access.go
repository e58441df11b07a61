package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"kedge/tests/interop/cluster"
)

// An access extends a cell for the client matrix. All of its libraries use the cluster at the same time, and each has its own score.
type access struct {
	way       *way
	roundTrip time.Duration // between members
	libraries []*library
}

type library struct {
	name     string
	start    func(*application) (driver, error)
	balances bool // it spreads its calls over its endpoints
}

var (
	jsonGateway = &library{"json", newJSONDriver, false}
	libraries   = []*library{
		{"go", newGoDriver, true},
		{"jetcd", program("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xmx128m", "-cp", ".:jars/*", "Driver"), true},
		{"python", program("python3", "driver.py"), false},
		{"node", program("node", "driver.js"), true},
		jsonGateway,
	}
	roundTrips    = []time.Duration{0, 2 * time.Millisecond, 20 * time.Millisecond}
	clientTargets = []string{"follower", "leader"}

	// Each lasts long enough for a lease to expire after the fault has taken effect.
	clientFaults = []*fault{
		noFault,
		{name: "crash", inject: onTargets(crash)},
		{name: "rolling-restart", inject: restartInTurn, duration: 30 * time.Second},
		{name: "disk-full", prepare: mount((*cluster.Node).MountTmpfs), inject: fillUntilNoticed, duration: 20 * time.Second},
		{name: "disk-hung", prepare: interceptSyncs, inject: breakSyncs(time.Hour, 0)},
		fullRestart, hungRestart, deletedRestart,
	}
)

// librariesWeight is high because each trial starts a JVM, Node.js and Python.
const librariesWeight = 4

// clientCells returns the cells that match, out of the full product or out of a set that covers every pair of values.
func clientCells(pattern *regexp.Regexp, product bool) []cell {
	var cells []cell
	combinations := len(roundTrips) * len(clientTargets) // the lengths are coprime, so the remainders below give each one
	for i, f := range clientFaults {
		for j, w := range ways {
			for k := range combinations {
				c := cell{fault: f, target: clientTargets[k%len(clientTargets)], access: &access{way: w, roundTrip: roundTrips[k%len(roundTrips)]}}
				c.access.libraries = slices.DeleteFunc(slices.Clone(libraries), func(l *library) bool {
					return !pattern.MatchString(c.with(l)) || (l == jsonGateway && w == grpcProxy) // etcd's proxy serves no JSON
				})
				if len(c.access.libraries) > 0 && (product || k == (i+j)%combinations) {
					cells = append(cells, c)
				}
			}
		}
	}
	return cells
}

// with returns the name of one library's results.
func (c cell) with(l *library) string { return c.String() + "/" + l.name }

// others returns the live members that are not targets.
func (t *trial) others() []*cluster.Node {
	return slices.DeleteFunc(slices.Clone(t.live), func(n *cluster.Node) bool { return slices.Contains(t.targets, n) })
}

// restartInTurn restarts the target and then the others. Each gets an equal share of the time, or more if it is not ready by then.
func restartInTurn(t *trial, ctx context.Context) error {
	var failed error
	t.heals = append(t.heals, func() error { return failed })
	t.background.Go(func() {
		start, share := time.Now(), t.cell.fault.duration/time.Duration(len(t.live))
		for i, n := range slices.Concat(t.targets, t.others()) {
			if !sleep(ctx, time.Until(start.Add(time.Duration(i)*share))) {
				failed = fmt.Errorf("no time was left to restart %s", n)
				return
			}
			n.Stop()
			if failed = errors.Join(n.Start(), n.WaitReady(context.WithoutCancel(ctx), cluster.StartLimit)); failed != nil {
				return
			}
		}
	})
	return nil
}

// fillUntilNoticed fails the trial if the target never ran out of space, because its score would mean nothing.
func fillUntilNoticed(t *trial, ctx context.Context) error {
	t.heals = append(t.heals, func() error {
		if t.targets[0].Count("o space left") == 0 {
			return errors.New("the target logged no full disk")
		}
		return nil
	})
	return fillDisks(t, ctx)
}

package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"kedge/tests/interop/cluster"
	"kedge/tests/interop/member"
)

var (
	kedgeFlag     = flag.String("server", "build/kedge", "the kedge program")
	kedgectlFlag  = flag.String("kedgectl", "build/kedgectl", "the kedgectl program")
	binFlag       = flag.String("bin", "build/interop/bin", "the directory with etcd, controlplane and kube-apiserver138")
	nodesFlag     = flag.Int("nodes", 300, "the size of the Kubernetes cluster")
	durationFlag  = flag.Duration("duration", 20*time.Second, "how long each load is measured")
	limitedTotals = []string{requestsRow, framesRow + toStore, framesRow + fromStore, segmentsRow + toStore, segmentsRow + fromStore}
)

const (
	tolerance = 0.25

	// A client that is short of CPU sends fewer pings, and more frames in each segment.
	starvedWriteP50MS = 100
)

// traffic has the counts for each write of the workload, and the numbers of open connections and watches.
type traffic map[string]float64

func program(t *testing.T, path ...string) string {
	absolute, err := member.Program(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return absolute
}

// observe runs a load generator against a new cluster, with a relay in front of each member.
func observe(t *testing.T, store string, generator ...string) traffic {
	ctx, cancel := context.WithTimeout(t.Context(), *durationFlag+5*time.Minute)
	defer cancel()
	c, err := cluster.New(ctx, cluster.Options{Parent: member.TempDir(t), Programs: []string{store, store, store}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	r := newRelay(t)
	var endpoints []string
	for _, n := range c.Nodes() {
		endpoints = append(endpoints, r.front(n.Client))
	}
	command := exec.CommandContext(ctx, generator[0], append(generator[1:], "--endpoints="+strings.Join(endpoints, ","),
		fmt.Sprint("--nodes=", *nodesFlag), "--pods-per-node=1", "--duration="+durationFlag.String())...)
	before, after, report := follow(t, command, r)
	perWrite := traffic{}
	for row, count := range after {
		if !strings.HasPrefix(row, openRow) && count > before[row] {
			perWrite[row] = float64(count-before[row]) / float64(report.Writes)
		}
	}
	for row, count := range before {
		if strings.HasPrefix(row, openRow) {
			perWrite[row] = float64(count)
		}
	}
	return perWrite
}

// follow returns the relay's counts at the start and at the end of the measured load.
func follow(t *testing.T, command *exec.Cmd, r *relay) (before, after counts, report result) {
	var stdout, log bytes.Buffer
	command.Env, command.Stdout = member.Environment(), &stdout
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	stderr, err := command.StderrPipe()
	if err == nil {
		err = command.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		fmt.Fprintln(&log, lines.Text())
		if strings.HasSuffix(lines.Text(), "running the load") {
			before = r.snapshot()
		} else if strings.HasSuffix(lines.Text(), "cleaning up") {
			after = r.snapshot()
		}
	}
	// Status 1 may mean only that a latency was too high.
	err = command.Wait()
	if command.ProcessState.ExitCode() < 0 || json.Unmarshal(stdout.Bytes(), &report) != nil ||
		before == nil || after == nil || report.Writes == 0 || report.Errors > 0 || report.Stopped != "" {
		t.Fatalf("%s: the load failed (%v):\n%s%s", command, err, &log, &stdout)
	}
	t.Logf("%s: %s", filepath.Base(command.Path), &stdout)
	if report.Write.P50 > starvedWriteP50MS {
		t.Errorf("the median write took %.0f ms, so the counts are not typical: use a quiet machine, or fewer -nodes", report.Write.P50)
	}
	return before, after, report
}

func printTable(store string, real, imitated traffic) {
	rows := slices.AppendSeq(slices.Collect(maps.Keys(real)), maps.Keys(imitated))
	slices.Sort(rows)
	fmt.Printf("\n| %s, %d nodes, for each write | kube-apiserver | check kubernetes | Ratio |\n|---|--:|--:|--:|\n", store, *nodesFlag)
	for _, row := range slices.Compact(rows) {
		name, ratio, digits := row, "", 3
		if slices.Contains(limitedTotals, row) {
			name = "**" + row + "**"
		}
		if real[row] > 0 {
			ratio = fmt.Sprintf("%.2f", imitated[row]/real[row])
		}
		if strings.HasPrefix(row, openRow) {
			name += ", in all"
		}
		if max(real[row], imitated[row]) >= 100 {
			digits = 0
		}
		fmt.Printf("| %s | %.*f | %.*f | %s |\n", name, digits, real[row], digits, imitated[row], ratio)
	}
	fmt.Println()
}

func TestCheckKubernetesSendsWhatAPIServersSend(t *testing.T) {
	for _, store := range []string{program(t, *kedgeFlag), program(t, *binFlag, "etcd")} {
		t.Run(filepath.Base(store), func(t *testing.T) {
			imitated := observe(t, store, program(t, *kedgectlFlag), "check", "kubernetes", "--dialect=1.38", "--write-out=json")
			real := observe(t, store, program(t, *binFlag, "controlplane"), "--apiserver="+program(t, *binFlag, "kube-apiserver138"))
			printTable(filepath.Base(store), real, imitated)
			for _, row := range limitedTotals {
				if real[row] == 0 || imitated[row] < real[row]*(1-tolerance) || imitated[row] > real[row]*(1+tolerance) {
					t.Errorf("%s for each write: check kubernetes has %.2f, want within %.0f%% of kube-apiserver's %.2f",
						row, imitated[row], 100*tolerance, real[row])
				}
			}
		})
	}
}

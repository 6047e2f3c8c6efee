// Command stream benchmarks the config stream between a control plane and its data planes: how long a
// change takes to reach the last of many nodes, what each node costs, and what happens when either
// plane restarts. It runs a real control plane, a real data plane and a process that simulates
// thousands of nodes, all on 127.0.0.1, and prints the results next to their goals. It stops all
// processes before it exits. The Kubernetes part runs the Helm chart in a sandboxed cluster instead.
//
// As the goals assume, the simulated nodes share the machine with the planes. Other load affects every
// result, so the load average is printed above the table.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/kube/sandbox"
)

func main() {
	if len(os.Args) == 2 && os.Args[1] == "-play" {
		if err := runSimulator(os.Stdin, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, "played nodes:", err)
			os.Exit(1)
		}
		return
	}

	// Pdeathsig kills a child when the thread that started it exits, so keep this thread alive.
	runtime.LockOSThread()
	o, err := parseOptions(os.Args[1:])
	if err == nil {
		err = o.checkBinaries()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench-stream:", err)
		os.Exit(2)
	}

	if err := run(o); err != nil {
		fmt.Fprintln(os.Stderr, "bench-stream:", err)
		os.Exit(1)
	}
}

func run(o options) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if sandbox.Inside() {
		return measureKubernetes(ctx, o)
	}

	dir, err := os.MkdirTemp("", "sluice-bench-stream")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	self, err := os.Executable()
	if err != nil {
		return err
	}

	b := &bench{o: o, dir: dir, self: self, deadline: time.Now().Add(time.Duration(o.seconds) * time.Second), latencies: map[string]float64{}}
	fmt.Printf("%d cores, load %s, commit %s\n", runtime.NumCPU(), loadAverage(), gitCommit())
	for _, part := range benchmarkParts {
		if needs := o.unmetNeed(part); o.wants(part.name) && needs != "" {
			b.table.skip(part.name, "", needs)
		}
	}

	err = b.runAll(ctx)
	if err == nil && o.wants(kubernetesPart) {
		err = b.runKubernetes(ctx)
	}
	if err == nil && !b.hasMeasured() {
		err = errors.New("nothing was measured")
	}

	fmt.Printf("load at the end %s\n\n", loadAverage())
	return errors.Join(err, b.table.writeTo(os.Stdout))
}

// bench holds the state of one benchmark run.
type bench struct {
	o         options
	dir, self string
	deadline  time.Time
	table     table
	latencies map[string]float64 // median in ms by fleet size, for the smallest configuration
	small     string             // label of the smallest configuration

	// memorySmall is the resident memory of a node with memoryRoutes routes, in bytes.
	memorySmall  int64
	memoryRoutes int
}

// hasMeasured reports whether any part has a result. The sizing and Kubernetes parts print their own tables,
// and have a row in this one only if they were skipped.
func (b *bench) hasMeasured() bool {
	ran := func(part string) bool {
		return b.o.wants(part) && !slices.ContainsFunc(b.table.rows, func(r tableRow) bool { return r.name == part })
	}
	return ran(sizingPart) || ran(kubernetesPart) || slices.ContainsFunc(b.table.rows, func(r tableRow) bool { return r.measured != notMeasured })
}

func (b *bench) runAll(ctx context.Context) error {
	if b.o.wants(postgresPart) {
		began := time.Now()
		if err := b.measurePostgres(ctx); err != nil {
			return fmt.Errorf("with PostgreSQL: %w", err)
		}
		b.deadline = b.deadline.Add(time.Since(began))
	}

	for _, routes := range b.o.routes {
		if err := b.runSize(ctx, routes); err != nil {
			return fmt.Errorf("with %s routes: %w", formatCount(routes), err)
		}
	}

	if b.o.wants(consumersPart) {
		if err := b.measureConsumers(ctx); err != nil {
			return fmt.Errorf("with %s consumers: %w", formatCount(b.o.consumers), err)
		}
	}
	if slices.Contains(b.o.only, podsPart) {
		if err := b.measurePods(ctx); err != nil {
			return fmt.Errorf("with %d pods: %w", b.o.pods, err)
		}
	}
	if slices.Contains(b.o.only, adminPart) {
		if err := b.measureAdmin(ctx); err != nil {
			return err
		}
	}
	if slices.Contains(b.o.only, effectPart) {
		if err := b.measureEffect(ctx); err != nil {
			return err
		}
	}
	if slices.Contains(b.o.only, countsPart) {
		if err := b.measureCounts(ctx); err != nil {
			return err
		}
	}
	if err := b.measureAge(ctx); err != nil {
		return err
	}
	if b.o.wants(sizingPart) {
		return b.measureSizing(ctx)
	}
	return nil
}

// benchmarkPart is a benchmark that can be run alone.
type benchmarkPart struct {
	name string
	run  func(b *bench, ctx context.Context, p *planes, at string) error
	// routes is the number of routes that the part runs with, or else anySize or largeSizes.
	routes int
}

const (
	anySize    = 0
	largeSizes = -1 // more than 1,000 routes
)

// benchmarkParts lists the benchmarks in the order they run.
var benchmarkParts = []benchmarkPart{
	{"write", (*bench).measureWrites, largeSizes},
	{"size", (*bench).measureSingleChange, largeSizes},
	{"latency", (*bench).measureLatency, anySize},
	{"fleet", (*bench).measureFleet, 1_000},
	{"load", (*bench).measureUnderLoad, 100_000},
	{"repair", (*bench).measureRepair, 1_000},
	{"disk", (*bench).measureStartFromDisk, largeSizes},
	{"memory", (*bench).measureMemory, anySize},
	{"batch", (*bench).measureBatch, 1_000},
	{"diff", (*bench).measureDiff, 20_000},
}

func (p benchmarkPart) appliesTo(routes int) bool {
	switch p.routes {
	case anySize, routes:
		return true
	case largeSizes:
		return routes > 1_000
	}
	return false
}

func partNames() (out []string) {
	for _, p := range benchmarkParts {
		out = append(out, p.name)
	}
	return append(
		out,
		postgresPart,
		consumersPart,
		podsPart,
		adminPart,
		effectPart,
		editsPart,
		expiryPart,
		reconnectPart,
		countsPart,
		sizingPart,
		kubernetesPart,
	)
}

// runSize runs the selected parts with a configuration of the given number of routes.
func (b *bench) runSize(ctx context.Context, routes int) (err error) {
	wanted := slices.DeleteFunc(slices.Clone(benchmarkParts), func(p benchmarkPart) bool { return !p.appliesTo(routes) || !b.o.wants(p.name) })
	if len(wanted) == 0 {
		return nil
	}

	size := formatCount(routes) + " routes"
	fmt.Printf("%s: loading\n", size)

	p, err := startPlanes(ctx, filepath.Join(b.dir, formatCount(routes)), b.o.bin, routes, writeRoutes)
	if p != nil {
		defer func() { err = errors.Join(err, p.stop()) }()
	}
	if err != nil {
		return err
	}

	fmt.Printf("%s: loaded in %.1f s\n", size, p.loadTime.Seconds())
	for _, part := range wanted {
		if time.Now().After(b.deadline) {
			b.table.skip(part.name, size, "the time was over; give more with -seconds")
			continue
		}
		began := time.Now()
		if err := part.run(b, ctx, p, size); err != nil {
			return fmt.Errorf("%s: %w", part.name, err)
		}
		fmt.Printf("%s: %s took %.1f s\n", size, part.name, time.Since(began).Seconds())
	}

	return nil
}

func formatCount(n int) string {
	switch {
	case n >= 1_000_000:
		return strconv.Itoa(n/1_000_000) + "M"
	case n >= 1_000:
		return strconv.Itoa(n/1_000) + "k"
	}
	return strconv.Itoa(n)
}

func loadAverage() string {
	data, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return "unknown"
	}
	return strings.Join(strings.Fields(string(data))[:3], " ")
}

func gitCommit() string {
	out, err := exec.Command("git", "rev-parse", "--short=12", "HEAD").Output()
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(string(out))
}

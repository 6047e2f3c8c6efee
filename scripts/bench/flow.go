package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"
)

// flow is a workload that wrk cannot generate. An in-process client runs it at full speed for a fixed
// time. Only the proxy's CPU time per operation is counted, not the client's.
type flow struct {
	name string
	// unit names what the run function counts, such as "message".
	// goal is the highest acceptable ratio to nginx's CPU time per unit, from performance.md.
	unit string
	goal float64
	// run sends traffic through the proxy until ctx is done, and returns the number of units completed.
	run func(ctx context.Context, s *stack, p proxyKind) (int64, error)
}

// flowRow is a flow's result for one proxy.
type flowRow struct {
	Name      string    `json:"case"`
	Proxy     proxyKind `json:"proxy"`
	Unit      string    `json:"unit"`
	Goal      float64   `json:"goal,omitempty"`
	CPU       []float64 `json:"cpu_us_per_unit"`
	PerSecond []float64 `json:"units_per_second"`
}

// mib is the unit in which bodies are counted.
const mib = 1 << 20

// flows returns the workloads that wrk cannot generate. A goal of 1.25 times nginx's CPU time means 80%
// of nginx's messages per CPU second.
func flows() []flow {
	return []flow{
		{"WebSocket echo, 64 sockets", "message", 1.25, runWebSocketEcho},
		{"gRPC unary, h2c", "call", 1.25, runUnaryCalls},
		{"gRPC stream, h2c", "message", 1.25, runStreamingCalls},
		{"1 GiB download", "MiB", 1, download},
		{"1 GiB upload", "MiB", 1, upload},
	}
}

// measureFlows measures each flow through nginx and Sluice in interleaved rounds.
func (s *stack) measureFlows(ctx context.Context, list []flow, rounds int, duration time.Duration) ([]*flowRow, error) {
	if err := s.configure(ctx, testCase{name: "flows", proxy: sluice, config: s.flowConfig(), path: "/r0"}); err != nil {
		return nil, err
	}

	// When nginx is started as root, its workers run as another user and need access to their temporary files.
	if err := errors.Join(os.Chmod(s.files, 0o711), os.Chmod(s.dir, 0o711)); err != nil {
		return nil, err
	}

	var rows []*flowRow
	for _, f := range list {
		for _, p := range []proxyKind{nginx, sluice} {
			rows = append(rows, &flowRow{Name: f.name, Proxy: p, Unit: f.unit, Goal: f.goal})
		}
	}

	for round := range rounds {
		fmt.Printf("flows, round %d of %d: %d cases of %v\n", round+1, rounds, len(rows), duration)
		for i, f := range list {
			for k := range 2 {
				row := rows[2*i+(k+round)%2] // the proxies go first in turn
				cpu, rate, err := s.measureFlow(ctx, f, row.Proxy, duration)
				if err != nil {
					return nil, fmt.Errorf("%s through %s: %w", f.name, row.Proxy, err)
				}
				row.CPU = append(row.CPU, cpu)
				row.PerSecond = append(row.PerSecond, rate)
			}
		}
	}

	return rows, nil
}

func (s *stack) measureFlow(ctx context.Context, f flow, p proxyKind, duration time.Duration) (cpu, rate float64, err error) {
	pid := s.measured[p].PID()
	before, err := cpuTime(pid)
	if err != nil {
		return 0, 0, err
	}

	began := time.Now()
	// Avoid a context deadline: gRPC would propagate it, and the upstream could cancel calls first.
	bounded, cancel := context.WithCancel(ctx)
	defer cancel()

	timer := time.AfterFunc(duration, cancel)
	defer timer.Stop()

	n, err := f.run(bounded, s, p)
	took := time.Since(began)
	if err != nil || ctx.Err() != nil {
		return 0, 0, err
	}
	if n == 0 {
		return 0, 0, fmt.Errorf("nothing came through in %v", took)
	}

	after, err := cpuTime(pid)
	if err != nil {
		return 0, 0, err
	}
	return microseconds(after.total-before.total) / float64(n), float64(n) / took.Seconds(), nil
}

func printFlows(out io.Writer, rows []*flowRow) {
	var lines []string
	for pair := range slices.Chunk(rows, 2) {
		base := pair[0]
		r := pair[1]
		lines = append(lines, fmt.Sprintf("%s\t%.1f µs per %s\t%s\t%s\t%s",
			r.Name, median(r.CPU), r.Unit, ratios(r.CPU, base.CPU), formatGoal(r.Goal), ratios(r.PerSecond, base.PerSecond)))
	}
	printTable(out, "traffic\tCPU\tratio to nginx\tgoal\tthroughput, ratio to nginx", lines)
}

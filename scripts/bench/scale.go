package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"text/tabwriter"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// routeCounts are the sizes of the table of many routes; the first one is what the others
// are compared with, round by round. A data plane remembers the routes of a thousand paths;
// among a hundred thousand it searches each time, as it does where paths have ids in them.
var routeCounts = []struct{ routes, called int }{{1, 1}, {10_000, 1000}, {100_000, 1000}, {100_000, 100_000}}

// scaleRow is what a bare request costs among so many routes.
type scaleRow struct {
	Routes int `json:"routes"`
	// Called is how many of them the load calls in turn.
	Called int `json:"called"`
	// CPU of a request in each round, and what nginx, which has one location, took for its
	// own in the same round.
	CPU   []float64 `json:"cpu_us_per_request"`
	Nginx []float64 `json:"nginx_cpu_us_per_request"`
	P99   []float64 `json:"p99_us"`
}

// scale measures each size in interleaved rounds. Each has planes of its own, for a change of
// size between two rounds would cost time of its own; the data planes that are not being
// measured stand still.
func (s *stack) scale(ctx context.Context, rounds, connections int) (rows []scaleRow, err error) {
	sizes := make([]*stack, len(routeCounts))
	cases := make([]testCase, len(sizes))
	defer func() {
		for _, size := range sizes {
			if size != nil {
				err = errors.Join(err, size.rest(syscall.SIGCONT), size.stop())
			}
		}
	}()
	for i, count := range routeCounts {
		n, called := count.routes, count.called
		name := fmt.Sprintf("%d of %d routes", called, n)
		fmt.Println(name)
		if sizes[i], err = s.beside(fmt.Sprintf("%d-of-%d", called, n)); err != nil {
			return nil, err
		}
		if err := sizes[i].startSluice(ctx); err != nil {
			return nil, err
		}
		cases[i] = testCase{name: name, proxy: sluice, config: s.config("", n, 1), script: routesScript(n, called), last: n - 1}
		if err := sizes[i].configure(ctx, cases[i]); err != nil {
			return nil, err
		}
		if err := sizes[i].rest(syscall.SIGSTOP); err != nil {
			return nil, err
		}
		rows = append(rows, scaleRow{Routes: n, Called: called})
	}
	for round := range rounds {
		fmt.Printf("many routes, round %d of %d\n", round+1, rounds)
		base, err := s.measure(ctx, testCase{proxy: nginx, path: "/r0"}, 1, connections)
		if err != nil {
			return nil, err
		}
		for i, size := range sizes {
			if err := size.rest(syscall.SIGCONT); err != nil {
				return nil, err
			}
			m, err := size.measure(ctx, cases[i], 3, connections)
			if err := errors.Join(err, size.rest(syscall.SIGSTOP)); err != nil {
				return nil, fmt.Errorf("%s: %w", cases[i].name, err)
			}
			r := &rows[i]
			r.CPU, r.Nginx, r.P99 = append(r.CPU, m.CPU), append(r.Nginx, base.CPU), append(r.P99, m.P99)
		}
	}
	return rows, nil
}

// beside returns a stack of planes that are not started yet, with the same upstream.
func (s *stack) beside(name string) (*stack, error) {
	o := &stack{
		dir: filepath.Join(s.dir, name), bin: s.bin, upstream: s.upstream, answer: s.answer,
		admin: process.FreeAddress(), cluster: process.FreeAddress(), measured: map[proxyKind]*process.Process{},
	}
	for _, addresses := range []*map[proxyKind]string{&o.clear, &o.secure, &o.h2c} {
		*addresses = map[proxyKind]string{sluice: process.FreeAddress()}
	}
	return o, os.Mkdir(o.dir, 0o700)
}

// rest stops the data plane, or lets it go on.
func (s *stack) rest(signal syscall.Signal) error {
	if p := s.measured[sluice]; p != nil {
		return p.Signal(signal)
	}
	return nil
}

// routesScript makes wrk call some of n routes, evenly spread, in turn. It steps by a prime, for
// neighbours would find each other's part of the router in the processor's caches.
func routesScript(n, called int) string {
	return fmt.Sprintf(`
local requests, i = {}, 0
function init()
  for k = 0, %d do
    requests[k] = wrk.format("GET", "/r" .. k * %d)
  end
end
function request()
  i = (i + 7919) %% %d
  return requests[i]
end
`, called-1, n/called, called)
}

// to returns the median of the ratios to other figures of the same rounds.
func (r *scaleRow) to(others []float64) float64 {
	values := make([]float64, len(r.CPU))
	for i := range values {
		values[i] = r.CPU[i] / others[i]
	}
	return median(values)
}

func printScale(out io.Writer, rows []scaleRow) {
	_, _ = fmt.Fprintln(out, "\nMany routes, bare; goal: within 1.05 of one route")
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	_, _ = fmt.Fprintln(table, "called\troutes\tCPU us/request\tto nginx\tto one route\tp99 us\t")
	for i := range rows {
		r := &rows[i]
		_, _ = fmt.Fprintf(table, "%d\t%d\t%.1f\t%.2f\t%.2f\t%.0f\t\n", r.Called, r.Routes, median(slices.Clone(r.CPU)), r.to(r.Nginx), r.to(rows[0].CPU), median(slices.Clone(r.P99)))
	}
	_ = table.Flush()
}

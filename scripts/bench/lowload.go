package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/scripts/bench/pace"
)

// latencyRow holds single-connection latencies per round, in microseconds, for direct access to the
// upstream or for one proxy.
type latencyRow struct {
	Name string    `json:"name"`
	P50  []float64 `json:"p50_us"`
	P99  []float64 `json:"p99_us"`
}

// measureLowLoad measures back-to-back requests on one connection, in interleaved one-second rounds. It
// does not use wrk, which corrects for coordinated omission: if another process takes the CPU for just
// 1% of the time, that pause determines the p99.
func (s *stack) measureLowLoad(ctx context.Context, rounds int) ([]latencyRow, error) {
	rows := []latencyRow{{Name: "direct"}, {Name: "nginx"}, {Name: "Sluice"}}
	for range rounds {
		for i, address := range []string{s.upstream, s.httpAddr[nginx], s.httpAddr[sluice]} {
			load := pace.Load{Address: address, Path: "/r0", Connections: 1}
			took, err := load.Run(ctx, 0, time.Second)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", rows[i].Name, err)
			}
			rows[i].P50, rows[i].P99 = append(rows[i].P50, percentile(took, 50)), append(rows[i].P99, percentile(took, 99))
		}
	}
	return rows, nil
}

func printLowLoad(out io.Writer, rows []latencyRow) {
	_, _ = fmt.Fprintf(out, "\nOne connection, p50 / p99 in us:")
	direct50, direct99 := median(slices.Clone(rows[0].P50)), median(slices.Clone(rows[0].P99))
	for _, r := range rows {
		p50, p99 := median(slices.Clone(r.P50)), median(slices.Clone(r.P99))
		_, _ = fmt.Fprintf(out, " %s %.0f / %.0f", r.Name, p50, p99)
		if r.Name != rows[0].Name {
			_, _ = fmt.Fprintf(out, " (added %.0f / %.0f)", p50-direct50, p99-direct99)
		}
		_, _ = fmt.Fprint(out, ";")
	}
	_, _ = fmt.Fprintln(out, " goal: added at most 60 / 150")
}

// idleConnections is the number of idle connections to open. Each uses a file descriptor on both sides.
const idleConnections = 8000

// idleRow holds the memory cost of idle keep-alive connections.
type idleRow struct {
	Proxy proxyKind `json:"proxy"`
	Count int       `json:"connections"`
	// Bytes is the proxy's resident memory per connection.
	Bytes float64 `json:"bytes_each"`
}

// measureIdleMemory opens connections, sends one request on each, and measures the memory that they use while
// idle.
func (s *stack) measureIdleMemory(ctx context.Context, count int) ([]idleRow, error) {
	var rows []idleRow
	for _, p := range []proxyKind{nginx, sluice} {
		before, err := residentMemory(s.measured[p].PID())
		if err != nil {
			return nil, err
		}
		conns, err := openIdleConns(ctx, s.httpAddr[p], count)
		if err == nil {
			timer := time.NewTimer(3 * time.Second)
			select {
			case <-timer.C:
			case <-ctx.Done():
			}
			timer.Stop()
			var after int64
			if after, err = residentMemory(s.measured[p].PID()); err == nil {
				rows = append(rows, idleRow{p, count, float64(after-before) / float64(count)})
			}
		}
		for _, c := range conns {
			_ = c.Close()
		}
		if err != nil {
			return nil, fmt.Errorf("idle connections of %s: %w", p, err)
		}
	}
	return rows, nil
}

func openIdleConns(ctx context.Context, address string, count int) (conns []net.Conn, err error) {
	buf := make([]byte, 4096)
	for range count {
		c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return conns, err
		}
		conns = append(conns, c)
		_ = c.SetDeadline(time.Now().Add(10 * time.Second))
		if _, err := io.WriteString(c, "GET /r0 HTTP/1.1\r\nHost: bench\r\n\r\n"); err != nil {
			return conns, err
		}
		if n, err := c.Read(buf); err != nil || !strings.HasPrefix(string(buf[:n]), "HTTP/1.1 200 ") {
			return conns, fmt.Errorf("got %.40q, %w", buf[:n], err)
		}
	}
	return conns, nil
}

func printIdleMemory(out io.Writer, rows []idleRow) {
	_, _ = fmt.Fprintf(out, "\nIdle kept-alive connections after a request, resident bytes each:")
	for _, r := range rows {
		_, _ = fmt.Fprintf(out, " %s %.0f (%d connections);", r.Proxy, r.Bytes, r.Count)
	}
	_, _ = fmt.Fprintln(out, " goal: at most 8192")
}

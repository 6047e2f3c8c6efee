// Package pace sends requests at a steady rate over connections that stay open, and finds
// the rate at which a machine is busy to a part.
package pace

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Load is GET requests for one path.
type Load struct {
	Address, Path string
	Connections   int
	// Send, if set, makes each request instead; Connections is then the number of concurrent callers.
	Send func(context.Context) error
}

// Run sends rate requests a second for a while, or as many as it can when rate is 0, and
// returns how long each took: from when it was due, when the answer before it came later
// than that, and else from when it was sent, for how late a sleep of this side ends is not
// the server's.
func (l *Load) Run(ctx context.Context, rate float64, length time.Duration) ([]time.Duration, error) {
	lists, errs := make([][]time.Duration, l.Connections), make([]error, l.Connections)
	var between time.Duration
	if rate > 0 {
		between = time.Duration(float64(l.Connections) / rate * float64(time.Second))
	}
	began := time.Now()
	var work sync.WaitGroup
	for i := range l.Connections {
		work.Go(func() {
			first := began.Add(between * time.Duration(i) / time.Duration(l.Connections))
			lists[i], errs[i] = l.one(ctx, between, first, began.Add(length))
		})
	}
	work.Wait()
	return slices.Concat(lists...), cmp.Or(errs...)
}

// one sends requests over one connection.
func (l *Load) one(ctx context.Context, between time.Duration, due, until time.Time) (took []time.Duration, err error) {
	if l.Send != nil {
		return repeat(ctx, between, due, until, l.Send)
	}
	nc, err := new(net.Dialer).DialContext(ctx, "tcp", l.Address)
	if err != nil {
		return nil, err
	}
	defer func() { _ = nc.Close() }()
	_ = nc.SetDeadline(until.Add(10 * time.Second))
	request := []byte("GET " + l.Path + " HTTP/1.1\r\nHost: bench\r\n\r\n")
	in := bufio.NewReaderSize(nc, 4<<10)
	return repeat(ctx, between, due, until, func(context.Context) error {
		if _, err := nc.Write(request); err != nil {
			return err
		}
		resp, err := http.ReadResponse(in, nil)
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, resp.Body)
		if err := errors.Join(err, resp.Body.Close()); err != nil {
			return err
		}
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("answer with status %d", resp.StatusCode)
		}
		return nil
	})
}

// repeat calls send on a schedule and returns the latencies.
func repeat(ctx context.Context, between time.Duration, due, until time.Time, send func(context.Context) error) (took []time.Duration, err error) {
	for due.Before(until) && ctx.Err() == nil {
		began := due
		if d := time.Until(due); d > 0 {
			time.Sleep(d)
			began = time.Now()
		}
		if err := send(ctx); err != nil {
			return took, err
		}
		now := time.Now()
		took = append(took, now.Sub(began))
		if due = due.Add(between); between == 0 {
			due = now
		}
	}
	return took, ctx.Err()
}

// RateAt returns the rate of the load at which a part of the machine's processors is busy,
// with everything that runs on it, and the part that was reached. A part of the rate that
// connections without a pause reach would be another measure: a request costs more when
// everybody has slept before it.
func (l *Load) RateAt(ctx context.Context, part float64) (rate, busy float64, err error) {
	most, err := l.Run(ctx, 0, time.Second)
	if err != nil {
		return 0, 0, err
	}
	rate = part * float64(len(most)) / 2
	for range 5 {
		before, err := Processors()
		if err != nil {
			return 0, 0, err
		}
		if _, err := l.Run(ctx, rate, time.Second); err != nil {
			return 0, 0, err
		}
		after, err := Processors()
		if err != nil {
			return 0, 0, err
		}
		if busy = after.Busy(before); busy > part-0.02 && busy < part+0.02 {
			break
		}
		rate *= min(max(part/max(busy, 0.01), 0.5), 1.5)
	}
	return rate, busy, nil
}

// Times are what the processors of the machine have done since it started, in ticks.
type Times struct{ idle, all uint64 }

// Processors reads /proc/stat.
func Processors() (t Times, err error) {
	data, err := os.ReadFile("/proc/stat")
	if err != nil {
		return t, err
	}
	line, _, _ := strings.Cut(string(data), "\n")
	for i, field := range strings.Fields(line)[1:] {
		n, err := strconv.ParseUint(field, 10, 64)
		if err != nil {
			return t, fmt.Errorf("/proc/stat: %w", err)
		}
		if i > 7 { // guests are in user and nice already
			break
		}
		if t.all += n; i == 3 || i == 4 { // idle, and waiting for a disk
			t.idle += n
		}
	}
	return t, nil
}

// Busy returns the part that was busy since before, 0 to 1.
func (t Times) Busy(before Times) float64 {
	if t.all <= before.all {
		return 0
	}
	return 1 - float64(t.idle-before.idle)/float64(t.all-before.all)
}

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/scripts/bench/pace"
)

const (
	// noResponse is the status of a request that failed. The data plane may have counted it.
	noResponse = 0
	// maxOpenSeconds bounds the requests in flight, in seconds of traffic. Slower responses lower the rate.
	maxOpenSeconds = 3
	// maxIdleTime is less than the time after which a data plane closes an idle connection.
	maxIdleTime = 30 * time.Second
)

// traffic is an open-loop load that records every request. It opens a connection whenever none is idle.
type traffic struct {
	address         string
	rate, customers int

	began, stopped time.Time
	cancel         context.CancelFunc
	work           sync.WaitGroup

	mu   sync.Mutex
	idle []*clientConn
	// requests is in the order in which they ended. It and latencies are complete after wait.
	requests  []sentRequest
	latencies []time.Duration
}

type sentRequest struct {
	customer, status int
	ended            time.Time
}

type clientConn struct {
	net.Conn

	in   *bufio.Reader
	used time.Time
}

// start sends the requests of random customers until stop. With everyone, each customer first sends one request,
// also those whose quota is used up.
func (t *traffic) start(ctx context.Context, everyone bool) {
	var first []int
	if everyone {
		first = rand.Perm(t.customers + usedUpCustomers)
	}

	var sent atomic.Int64
	load := pace.Load{Connections: maxOpenSeconds * t.rate, Send: func(ctx context.Context) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		customer := rand.IntN(t.customers)
		if i := int(sent.Add(1)) - 1; i < len(first) {
			customer = first[i]
		}
		t.send(customer)
		return nil
	}}

	ctx, t.cancel = context.WithCancel(ctx)
	t.began = time.Now()
	t.work.Go(func() { t.latencies, _ = load.Run(ctx, float64(t.rate), 24*time.Hour) }) // its only error is the stop
}

// stop begins no more requests. Those in flight continue.
func (t *traffic) stop() {
	if t.cancel != nil && t.stopped.IsZero() {
		t.cancel()
		t.stopped = time.Now()
	}
}

// wait stops the load, waits for its requests, and closes its connections.
func (t *traffic) wait() {
	t.stop()
	t.work.Wait()
	for _, c := range t.idle {
		_ = c.Close()
	}
	t.idle = nil
}

func (t *traffic) send(customer int) {
	status := noResponse
	reusable := false
	c, err := t.connect()
	if err == nil {
		status, reusable = c.get(apiKey(customer))
		if !reusable {
			_ = c.Close()
		}
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.requests = append(t.requests, sentRequest{customer, status, time.Now()})
	if reusable {
		t.idle = append(t.idle, c)
	}
}

// connect returns the connection that was used last, or a new one.
func (t *traffic) connect() (*clientConn, error) {
	var c *clientConn
	t.mu.Lock()
	if last := len(t.idle) - 1; last >= 0 {
		c = t.idle[last]
		t.idle = t.idle[:last]
	}
	t.mu.Unlock()

	if c != nil && time.Since(c.used) < maxIdleTime {
		return c, nil
	}
	if c != nil {
		_ = c.Close()
	}
	conn, err := net.DialTimeout("tcp", t.address, 10*time.Second)
	if err != nil {
		return nil, err
	}
	return &clientConn{Conn: conn, in: bufio.NewReaderSize(conn, 1<<10)}, nil
}

func (c *clientConn) get(key string) (status int, reusable bool) {
	c.used = time.Now()
	_ = c.SetDeadline(c.used.Add(time.Minute))
	if _, err := io.WriteString(c.Conn, "GET /keyed HTTP/1.1\r\nHost: bench\r\napikey: "+key+"\r\n\r\n"); err != nil {
		return noResponse, false
	}

	resp, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return noResponse, false
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return resp.StatusCode, errors.Join(err, resp.Body.Close()) == nil && !resp.Close
}

// countByCustomer returns how many requests of each customer had the status.
func (t *traffic) countByCustomer(status int) []int64 {
	counts := make([]int64, t.customers+usedUpCustomers)
	for _, r := range t.requests {
		if r.status == status {
			counts[r.customer]++
		}
	}
	return counts
}

// timeOfLast returns the time in which the last n responses with status 200 arrived.
func (t *traffic) timeOfLast(n int) time.Duration {
	var times []time.Time
	for _, r := range t.requests {
		if r.status == http.StatusOK {
			times = append(times, r.ended)
		}
	}
	if len(times) == 0 {
		return 0
	}
	last := len(times) - 1
	return times[last].Sub(times[max(0, last-n)])
}

// describe says which rate the load has reached, and how many requests did not get 200.
func (t *traffic) describe() string {
	length := t.stopped.Sub(t.began).Seconds()
	rate := float64(len(t.requests)) / length
	text := fmt.Sprintf("%.0f requests/s for %.0f s", rate, length)
	if rate < 0.95*float64(t.rate) {
		text += fmt.Sprintf(", **short of %d**", t.rate)
	}

	statuses := map[int]int{}
	for _, r := range t.requests {
		statuses[r.status]++
	}
	refused := len(t.requests) - statuses[http.StatusOK] - statuses[noResponse]
	return text + fmt.Sprintf("; %d refused, %d without a response", refused, statuses[noResponse])
}

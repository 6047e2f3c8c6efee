package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// capacityCase takes a new node to the size of a large company, and describes what happens there.
type capacityCase struct {
	id, goal string
	measure  func(*trial, context.Context) (string, error)
}

var capacityCases = []capacityCase{
	{"http-log", "none lost", (*trial).httpLog},
	{"traces", "none lost", (*trial).traces},
	{"basic-return", "hashed once", (*trial).returningUsers},
	{"basic-cold", "none refused", (*trial).coldLogins},
	{"ldap-wait", "none refused", (*trial).sharedBind},
	{"introspection", "no calls", (*trial).introspection},
	{"auth-bursts", "as the proxy", (*trial).authBursts},
	{"metrics", "all, with gzip", (*trial).routeMetrics},
	{"idle-node", "under 1%", (*trial).idleNode},
}

type capacityRow struct {
	ID     string `json:"id"`
	Result string `json:"result"`
	Goal   string `json:"goal"`
}

// selectCapacityCases returns the cases in a comma-separated list of ids, or all if it is empty.
func selectCapacityCases(list string) (selected []capacityCase, err error) {
	if list == "" {
		return capacityCases, nil
	}
	for id := range strings.SplitSeq(list, ",") {
		i := slices.IndexFunc(capacityCases, func(c capacityCase) bool { return c.id == id })
		if i < 0 {
			return nil, fmt.Errorf("unknown case %q of the table %s", id, capacityTable)
		}
		selected = append(selected, capacityCases[i])
	}
	return selected, nil
}

func (s *stack) measureCapacities(ctx context.Context, o options) (rows []capacityRow, err error) {
	cases, err := selectCapacityCases(o.only)
	if err != nil {
		return nil, err
	}

	for _, c := range cases {
		own, err := s.newChild(c.id)
		if err != nil {
			return nil, err
		}
		outcome, err := c.measure(&trial{stack: own, o: o}, ctx)
		if err := errors.Join(err, s.stopChildren()); err != nil {
			return nil, fmt.Errorf("%s: %w", c.id, err)
		}
		fmt.Printf("%s: %s\n", c.id, outcome)
		rows = append(rows, capacityRow{c.id, outcome, c.goal})
	}
	return rows, nil
}

func printCapacities(out io.Writer, rows []capacityRow) {
	var lines []string
	for _, r := range rows {
		lines = append(lines, fmt.Sprintf("`%s`\t%s\t%s", r.ID, r.Result, r.Goal))
	}
	printTable(out, "id\tresult\tgoal", lines)
}

// trial is one run of a capacityCase.
type trial struct {
	*stack
	o      options
	client *rowClient
}

// startNode starts Sluice, waits until a request without credentials gets the given status, and then until Sluice is idle.
func (t *trial) startNode(ctx context.Context, config string, status int) error {
	t.client = t.newRowClient(testCase{proxy: sluice, shape: hostOnly})
	t.closers = append(t.closers, t.client.disconnect)
	if err := t.startSluice(ctx); err != nil {
		return err
	}
	if err := t.postConfig(ctx, config); err != nil {
		return err
	}

	err := t.pollUntilSuccess(ctx, func() error {
		_, err := fetch(ctx, http.MethodGet, t.requestURL(t.client.row, 0), "", nil, status)
		return err
	})
	if err != nil {
		return err
	}
	return t.waitIdle(ctx)
}

// length returns the -each flag, or else the given seconds.
func (t *trial) length(seconds int) time.Duration {
	return time.Duration(cmp.Or(t.o.rowSeconds, seconds)) * time.Second
}

// sendEach calls send for 0 to count-1 from concurrent clients, each of which stops at its first error.
func sendEach(count, clients int, send func(n int) error) error {
	errs := make([]error, clients)
	var work sync.WaitGroup
	for i := range clients {
		work.Go(func() {
			for n := i; n < count && errs[i] == nil; n += clients {
				errs[i] = send(n)
			}
		})
	}
	work.Wait()
	return cmp.Or(errs...)
}

// mockServer plays a collector, an identity provider or an upstream.
type mockServer struct {
	delay    time.Duration
	response string
	// entries counts the log entries and traces, each of which names the client's address once.
	connections, calls, entries atomic.Int64
}

// serve runs a server until the trial ends, and returns its URL.
func (t *trial) serve(m *mockServer) string {
	server := httptest.NewUnstartedServer(m)
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			m.connections.Add(1)
		}
	}
	server.Start()
	t.closers = append(t.closers, server.Close)
	return server.URL
}

// ServeHTTP implements http.Handler.
func (m *mockServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	m.calls.Add(1)
	m.entries.Add(int64(bytes.Count(body, []byte("client_ip"))))

	time.Sleep(m.delay)
	_, _ = io.WriteString(w, m.response)
}

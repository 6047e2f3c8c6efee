package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"
)

// pluginRow holds the CPU time per request in each round, in microseconds, with a plugin and without it.
type pluginRow struct {
	Name string    `json:"plugin"`
	CPU  []float64 `json:"cpu_us_per_request"`
	Bare []float64 `json:"bare_cpu_us_per_request"`
}

// startLogSink listens on s.logSink over TCP and UDP and discards what it receives.
func (s *stack) startLogSink(ctx context.Context) (closeAll func(), err error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", s.logSink)
	if err != nil {
		return nil, err
	}
	datagrams, err := new(net.ListenConfig).ListenPacket(ctx, "udp", s.logSink)
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}

	go func() {
		for b := make([]byte, 1<<16); ; {
			if _, _, err := datagrams.ReadFrom(b); err != nil {
				return
			}
		}
	}()

	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				_, _ = io.Copy(io.Discard, c)
				_ = c.Close()
			}()
		}
	}()

	return func() {
		_ = l.Close()
		_ = datagrams.Close()
	}, nil
}

// startLDAP starts a fake LDAP server on s.ldap that accepts every bind after a delay.
func (s *stack) startLDAP(ctx context.Context, delay time.Duration) (closeAll func(), err error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", s.ldap)
	if err != nil {
		return nil, err
	}

	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer func() { _ = c.Close() }()
				for b := make([]byte, 1<<10); ; {
					if n, err := c.Read(b); err != nil || n < 6 {
						return
					}

					time.Sleep(delay)
					response := byte(0x61) // BindResponse
					if b[5] == 0x63 {      // SearchRequest
						response = 0x65 // SearchResultDone
					}
					// The fifth byte is the message ID, which the response echoes.
					if _, err := c.Write([]byte{0x30, 12, 2, 1, b[4], response, 7, 10, 1, 0, 4, 0, 4, 0}); err != nil {
						return
					}
				}
			}()
		}
	}()

	return func() { _ = l.Close() }, nil
}

// measurePlugins measures each plugin alone on a route, or only those that the -case flag lists. Each is
// interleaved with a data plane without plugins that gets the same requests.
func (s *stack) measurePlugins(ctx context.Context, o options) ([]*pluginRow, error) {
	closeLogSink, err := s.startLogSink(ctx)
	if err != nil {
		return nil, err
	}
	defer closeLogSink()

	closeLDAP, err := s.startLDAP(ctx, 0)
	if err != nil {
		return nil, err
	}
	defer closeLDAP()

	cases, err := s.pluginCases()
	if err != nil {
		return nil, err
	}
	cases = slices.DeleteFunc(cases, func(c pluginCase) bool {
		return o.only != "" && !slices.Contains(strings.Split(o.only, ","), c.name)
	})
	o.rowSeconds = cmp.Or(o.rowSeconds, max(1, o.seconds/(2*o.rounds*len(cases))))

	var rows []*pluginRow
	for i := range cases {
		fmt.Printf("%s: %d rounds of %d s\n", cases[i].name, o.rounds, o.rowSeconds)
		row, err := s.measurePlugin(ctx, &cases[i], o)
		if err := errors.Join(err, s.stopChildren()); err != nil {
			return nil, fmt.Errorf("%s: %w", cases[i].name, err)
		}
		rows = append(rows, row)
	}
	return rows, nil
}

func (s *stack) measurePlugin(ctx context.Context, c *pluginCase, o options) (*pluginRow, error) {
	var with, without *stack
	for _, child := range []**stack{&with, &without} {
		var err error
		if *child, err = s.newChild("plugin"); err != nil {
			return nil, err
		}
		if err := (*child).startSluice(ctx); err != nil {
			return nil, err
		}
	}

	t := testCase{proxy: sluice, config: c.declarativeConfig(s), path: "/r0", headers: c.headers, body: c.body}
	cookies, err := c.cookies(ctx, with, t)
	if err != nil {
		return nil, err
	}
	t.headers = append(t.headers, cookies...)
	bare := testCase{proxy: sluice, config: s.declarativeConfig("", 1, 1), path: t.path}
	if err := errors.Join(with.configure(ctx, t), without.configure(ctx, bare)); err != nil {
		return nil, err
	}

	row := &pluginRow{Name: c.name}
	script := fixedScript(t)
	for range o.rounds {
		plugin := with.wrkLoad(t, script, o.connections)
		base := without.wrkLoad(t, script, o.connections)
		interleave(ctx, []*load{plugin, base}, time.Duration(o.rowSeconds)*time.Second)
		if err := errors.Join(plugin.err, base.err); err != nil {
			return nil, err
		}
		row.Bare = append(row.Bare, base.measurement().CPU)
		row.CPU = append(row.CPU, plugin.measurement().CPU)
	}
	return row, nil
}

// fixedScript returns a wrk script that repeats the request of a test case.
func fixedScript(c testCase) string {
	var b strings.Builder
	for _, line := range c.headers {
		name, value, _ := strings.Cut(line, ": ")
		fmt.Fprintf(&b, "wrk.headers[%q] = %q\n", name, value)
	}
	if c.body != "" {
		fmt.Fprintf(&b, "wrk.body = %q\n", c.body)
	}
	return b.String()
}

func printPlugins(out io.Writer, rows []*pluginRow) {
	var lines []string
	for _, r := range rows {
		added := spreadOf(len(r.CPU), func(i int) float64 { return r.CPU[i] - r.Bare[i] })
		lines = append(lines, fmt.Sprintf("%s\t%.1f µs\t%s", r.Name, added.Median, ratios(r.CPU, r.Bare)))
	}
	printTable(out, "plugin\tadded CPU per request\tratio to no plugins", lines)
}

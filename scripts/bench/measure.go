package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"time"
)

// measurement is the result of one load run.
type measurement struct {
	Requests  int64   `json:"requests"`
	PerSecond float64 `json:"requests_per_second"`
	// CPU is the user and system time of the proxy's processes per request, in microseconds.
	CPU float64 `json:"cpu_us_per_request"`
	// User is the part of CPU that is spent in user mode.
	User float64 `json:"user_cpu_us_per_request"`
	P50  float64 `json:"p50_us"`
	P99  float64 `json:"p99_us"`
	// FixedP99 is the p99 latency at the fixed request rate, in microseconds. P50 and P99 are measured
	// under wrk's full load instead.
	FixedP99 float64 `json:"fixed_rate_p99_us,omitempty"`
}

func (s *stack) measureCase(ctx context.Context, c testCase, seconds, connections int) (measurement, error) {
	if c.proxy == sluice {
		if err := s.configure(ctx, c); err != nil {
			return measurement{}, err
		}
	}
	if _, err := s.runLoad(ctx, c, 1, connections); err != nil {
		return measurement{}, err
	}
	return s.withCPUTime(c.proxy, func() (measurement, error) { return s.runLoad(ctx, c, seconds, connections) })
}

// withCPUTime runs a load and adds the proxy's CPU time per request to its result.
func (s *stack) withCPUTime(proxy proxyKind, load func() (measurement, error)) (measurement, error) {
	pid := s.measured[proxy].PID()
	before, err := cpuTime(pid)
	if err != nil {
		return measurement{}, err
	}
	m, err := load()
	if err != nil {
		return m, err
	}
	after, err := cpuTime(pid)
	if err != nil {
		return m, err
	}
	m.CPU = microseconds(after.total-before.total) / float64(m.Requests)
	m.User = microseconds(after.user-before.user) / float64(m.Requests)
	return m, nil
}

func microseconds(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) }

// runLoad runs wrk once for a case.
func (s *stack) runLoad(ctx context.Context, c testCase, seconds, connections int) (measurement, error) {
	var args []string
	for _, h := range c.headers {
		args = append(args, "-H", h)
	}
	if c.body != "" {
		c.script = fmt.Sprintf("wrk.body = %q", c.body)
	}
	if c.script != "" {
		script := filepath.Join(s.dir, "requests.lua")
		if err := os.WriteFile(script, []byte(c.script), 0o600); err != nil {
			return measurement{}, err
		}
		args = append(args, "-s", script)
	}
	return s.runWrk(ctx, s.url(c)+c.path, seconds, connections, args...)
}

// runWrk runs wrk once.
func (s *stack) runWrk(ctx context.Context, url string, seconds, connections int, args ...string) (measurement, error) {
	args = append([]string{"-t", "1", "-c", strconv.Itoa(connections), "-d", strconv.Itoa(seconds), "--latency", "--timeout", "30"}, args...)
	out, err := exec.CommandContext(ctx, "wrk", append(args, url)...).CombinedOutput()
	if err != nil {
		return measurement{}, fmt.Errorf("wrk: %w\n%s", err, out)
	}
	return parseWrk(string(out))
}

var (
	wrkRequests = regexp.MustCompile(`(?m)^\s+(\d+) requests in ([\d.]+\w+)`)
	wrkLatency  = regexp.MustCompile(`(?m)^\s+(50|99)%\s+([\d.]+)(us|ms|s|m)\s*$`)
	wrkErrors   = regexp.MustCompile(`(?m)^\s+(Non-2xx or 3xx responses: \d+|Socket errors: .*[1-9].*)$`)
)

func parseWrk(out string) (measurement, error) {
	var m measurement
	if fault := wrkErrors.FindStringSubmatch(out); fault != nil {
		return m, errors.New("wrk saw " + fault[1])
	}
	total := wrkRequests.FindStringSubmatch(out)
	if total == nil {
		return m, fmt.Errorf("wrk wrote no total:\n%s", out)
	}
	var err error
	if m.Requests, err = strconv.ParseInt(total[1], 10, 64); err != nil || m.Requests == 0 {
		return m, fmt.Errorf("wrk made %s requests", total[1])
	}
	took, err := time.ParseDuration(total[2])
	if err != nil {
		return m, err
	}
	m.PerSecond = float64(m.Requests) / took.Seconds()
	for _, row := range wrkLatency.FindAllStringSubmatch(out, -1) {
		value, err := time.ParseDuration(row[2] + row[3])
		if err != nil {
			return m, err
		}
		us := float64(value.Nanoseconds()) / 1e3
		if row[1] == "50" {
			m.P50 = us
		} else {
			m.P99 = us
		}
	}
	return m, nil
}

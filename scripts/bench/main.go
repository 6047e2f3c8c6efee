// Command bench compares the data plane's CPU time per request with that of nginx and HAProxy on this
// machine, in short interleaved slices. It starts all processes itself on free ports, and checks a token in
// the response body to be sure that it measures those processes. It prints ratios and does not pass or
// fail.
//
// Compare ratios, not absolute times: the load generator, upstream and proxy share the machine.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
)

type options struct {
	seconds     int
	rounds      int
	connections int
	only        string
	tables      string
	against     string
	bin         string
	write       bool
	routers     bool
	routerScale int
	rowSeconds  int
	rate        float64
	markdown    bool
	profile     string
}

func main() {
	// Pdeathsig kills a child when the thread that started it exits, so keep this thread alive.
	runtime.LockOSThread()
	var o options
	flag.IntVar(&o.seconds, "seconds", 240, "approximate duration of the main table")
	flag.IntVar(&o.rounds, "rounds", 3, "rounds; the medians of them are printed")
	flag.IntVar(&o.connections, "connections", 64, "keep-alive connections of the load")
	flag.StringVar(&o.only, "case", "", "run only these rows and their baselines: ids separated by commas")
	flag.IntVar(&o.rowSeconds, "each", 0, "seconds of full load per row and round; 0 derives it from -seconds")
	flag.Float64Var(&o.rate, "rate", 2000, "requests per second at which p99 is measured; 0 skips that")
	flag.BoolVar(&o.markdown, "markdown", false, "also print the table for docs/performance.md")
	flag.StringVar(&o.profile, "profile", "", "existing directory for each row's profiles; needs a data plane built with -tags profile")
	flag.StringVar(&o.tables, "tables", "", "what to measure, separated by commas: "+strings.Join(tableNames(), ", ")+" (default: all but plugins; with -case, requests)")
	flag.StringVar(&o.against, "against", "", "folder of another build, to measure beside this one in the requests, syscalls and latency tables")
	flag.StringVar(&o.bin, "bin", "bin", "folder of the built programs")
	flag.BoolVar(&o.write, "write", false, "write the result into scripts/bench/results as well")
	flag.BoolVar(&o.routers, "routers", false, "compare the router with those of Go instead, in a table of its own")
	flag.IntVar(&o.routerScale, "router-scale", 1, "divide the sizes of the routers' sets by this")
	flag.Parse()
	start := run
	if o.routers {
		start = compareRouters
	}
	if err := start(o); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(o options) (err error) {
	tables, err := selectTables(o)
	if err != nil {
		return err
	}
	if o.rounds < 1 {
		return fmt.Errorf("-rounds: expected at least 1, got %d", o.rounds)
	}
	for _, tool := range []string{"wrk", "nginx", "haproxy", "h2load", "redis-server"} {
		if _, err := findExecutable(tool); err != nil {
			return fmt.Errorf("%w; scripts/deps.sh installs it", err)
		}
	}
	// Go raises its own limit of open files; child processes inherit that only once it is set explicitly.
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return err
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	dir, err := os.MkdirTemp("", "sluice-bench")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if o.bin, err = filepath.Abs(o.bin); err != nil {
		return err
	}
	s := &stack{dir: dir, bin: o.bin}
	defer func() { err = errors.Join(err, s.stop()) }()
	if err := s.start(ctx); err != nil {
		return err
	}
	r := &result{Machine: machineInfo(), Connections: o.connections, Rounds: o.rounds, Rate: o.rate, Tables: map[string]any{}}
	if err := s.measureTables(ctx, tables, o, r); err != nil {
		return err
	}
	if o.write {
		return r.save(filepath.Join("scripts", "bench", "results"))
	}
	return nil
}

// findExecutable finds an executable in PATH or in /usr/sbin, where Debian installs servers.
func findExecutable(name string) (string, error) {
	for _, candidate := range []string{name, "/usr/sbin/" + name} {
		if path, err := exec.LookPath(candidate); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("%s is not installed", name)
}

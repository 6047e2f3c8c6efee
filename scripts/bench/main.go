// Command bench compares the data plane's CPU time per request with that of nginx, HAProxy and Caddy on this
// machine, in short interleaved slices. It starts all processes itself on free ports, and checks a token in
// the response body to be sure that it measures those processes. It prints ratios and does not pass or
// fail.
//
// Compare ratios, not absolute times: the load generator, upstream and proxy share the machine.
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
	"syscall"
	"time"
)

func main() {
	// Pdeathsig kills a child when the thread that started it exits, so keep this thread alive.
	runtime.LockOSThread()
	o, err := parseOptions(os.Args[1:])
	if err == nil {
		err = o.checkFiles()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(2)
	}
	if err := run(o); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(o options) (err error) {
	tables, err := selectTables(o)
	if err != nil {
		return err
	}
	for _, tool := range []string{"wrk", "nginx", "haproxy", "caddy", "h2load", "redis-server"} {
		if _, err := findExecutable(tool); err != nil {
			return fmt.Errorf("%w; make deps installs it", err)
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
	began := time.Now()
	if err := s.measureTables(ctx, tables, o, r); err != nil {
		return err
	}
	if o.profile != "" && !hasProfileSince(o.profile, began) {
		return fmt.Errorf("-profile: nothing was written to %s; only the rows of Sluice are profiled", o.profile)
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

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

const (
	// goalCustomers is the number of customers up to which the memory goal and chartMemoryLimit apply.
	goalCustomers = 100_000
	// sampleInterval is how often memory is read during a command. The kernel keeps no peak of anonymous memory.
	sampleInterval = 10 * time.Millisecond
	// deletionInterval is the pause between two deletions of keys.
	deletionInterval = 50 * time.Millisecond
)

// tooLarge matches the output of a command whose file the control plane refuses for its size.
var tooLarge = regexp.MustCompile(`request body is larger than.*`)

// refusalError means that the control plane rejected a file as too large. It becomes a row, and does not end the benchmark.
type refusalError struct{ reason string }

func (e *refusalError) Error() string { return e.reason }

func (b *bench) dumpFile() string { return filepath.Join(b.dir, "dump.yaml") }

// measureFiles measures the commands that read the whole store. It leaves the dump in dumpFile.
func (b *bench) measureFiles(ctx context.Context, s *adminStore) error {
	backup := filepath.Join(s.dir, "backup.db")
	for _, c := range []struct {
		name string
		args []string
	}{
		{"dump", s.remote("dump", b.dumpFile())},
		{"diff of the dump", s.remote("diff", "--exit-code", b.dumpFile())},
		{"apply of the dump, unchanged", s.remote("apply", "--yes", b.dumpFile())},
		{"backup", append([]string{"backup", backup}, s.controlArgs...)},
	} {
		if err := s.restart(ctx); err != nil {
			return err
		}
		if err := b.measureCommand(ctx, s, c.name, c.args); err != nil {
			return err
		}
	}

	return nil
}

// measureFirstApply applies dumpFile to an empty store, and removes it.
func (b *bench) measureFirstApply(ctx context.Context, s *adminStore) error {
	err := b.measureCommand(ctx, s, "apply of the dump to an empty store", s.remote("apply", "--yes", b.dumpFile()))
	return errors.Join(err, os.Remove(b.dumpFile()))
}

// remote returns the arguments of a command that uses the Admin API.
func (s *adminStore) remote(args ...string) []string {
	return append(args, "--admin-url", "http://"+s.admin)
}

// runCommand runs a command, and calls poll with its process ID at once and after each pause. It returns
// the command's own CPU time.
func (s *adminStore) runCommand(
	ctx context.Context, args []string, pause time.Duration, poll func(pid int) error,
) (time.Duration, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, filepath.Join(s.bin, "sluice-controlplane"), args...)
	cmd.Env = process.Environ()
	cmd.Stderr = &stderr
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()

	for {
		if err := poll(cmd.Process.Pid); err != nil {
			killErr := cmd.Process.Kill()
			waitErr := <-exited
			return 0, errors.Join(err, killErr, waitErr)
		}

		time.Sleep(pause)
		if len(exited) > 0 {
			break
		}
	}

	err := <-exited
	if err == nil {
		return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), nil
	}
	if reason := tooLarge.FindString(stderr.String()); reason != "" {
		return 0, &refusalError{reason}
	}
	return 0, fmt.Errorf("%s: %w: %.500s", args[0], err, stderr.String())
}

// addRefusal adds a row if err is a refusal, and otherwise returns err.
func (b *bench) addRefusal(name, size string, err error) error {
	refusal, ok := errors.AsType[*refusalError](err)
	if !ok {
		return err
	}
	b.table.rows = append(b.table.rows, tableRow{name: name, size: size, measured: "refused", verdict: "miss", method: refusal.reason})
	return nil
}

// measureCommand adds a row with the peak memory and the CPU time of the control plane and of a command.
func (b *bench) measureCommand(ctx context.Context, s *adminStore, name string, args []string) error {
	before, err := usageOf(s.control)
	if err != nil {
		return err
	}

	var peak, commandPeak int64
	began := time.Now()
	commandCPU, err := s.runCommand(ctx, args, sampleInterval, func(pid int) error {
		command, _ := usageOfPID(pid) // the error is ignored, because the command may have exited
		commandPeak = max(commandPeak, command.anonymous)
		control, err := usageOf(s.control)
		peak = max(peak, control.anonymous)
		return err
	})
	if err != nil {
		return b.addRefusal(name, s.size, err)
	}
	after, err := usageOf(s.control)
	if err != nil {
		return err
	}

	var memory goal
	if s.customers <= goalCustomers {
		memory.target = 300
	}
	details := fmt.Sprintf("%.0f before; %.2f s of CPU; the command: %.0f MiB, %.2f s of CPU; %.1f s in all",
		toMiB(before.anonymous), (after.cpu - before.cpu).Seconds(), toMiB(commandPeak), commandCPU.Seconds(), time.Since(began).Seconds())
	b.table.add(name, s.size, memory, toMiB(peak), "MiB", details, "highest RssAnon of a newly started control plane")
	return nil
}

// measureRevocation deletes one key after another, first in an idle store and then for as long as a diff runs.
func (b *bench) measureRevocation(ctx context.Context, s *adminStore) error {
	const name, idleDeletions = "a key's deletion during a diff", 10
	var times []time.Duration
	deleteKey := func(int) error {
		i := len(times)
		began := time.Now()
		_, _, err := s.sendRequest(ctx, "DELETE", fmt.Sprintf("http://%s/consumers/c%d/key-auth/%s", s.admin, i, apiKey(i)), nil, 204)
		times = append(times, time.Since(began))
		return err
	}

	for range idleDeletions {
		if err := deleteKey(0); err != nil {
			return err
		}
	}
	if _, err := s.runCommand(ctx, s.remote("diff", b.dumpFile()), deletionInterval, deleteKey); err != nil {
		return b.addRefusal(name, s.size, err)
	}

	idle := times[:idleDeletions]
	during := times[idleDeletions:]
	details := fmt.Sprintf("p50 %.1f; without a diff, p50 %.1f", toMilliseconds(quantile(during, 0.5)), toMilliseconds(quantile(idle, 0.5)))
	method := fmt.Sprintf("slowest of %d, %v apart", len(during), deletionInterval)
	b.table.add(name, s.size, goal{}, toMilliseconds(quantile(during, 1)), "ms", details, method)
	return nil
}

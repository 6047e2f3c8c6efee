package lifecycle

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
)

const (
	// lockPatience is how long a folder may stay in use: the kernel needs a moment to let go
	// what a killed process had.
	lockPatience = 2 * time.Second
	lockRetry    = 20 * time.Millisecond
)

// Lock makes this process the only one of its program with a prefix, until unlock, which the
// caller must keep, is called or the process ends, however it does. The error names who has the prefix. Where the file
// system has no locks, is full or read-only, a warning is all there is: that must not keep a
// gateway from serving. Logger may be nil.
func Lock(prefix, program string, log hclog.Logger) (unlock func() error, err error) {
	if log == nil {
		log = hclog.NewNullLogger()
	}
	// The file stays: were it removed, two processes could have locked two files of that name.
	path := lockFile(prefix, program)
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o640)
	if err != nil {
		log.Warn("the prefix is not locked: nothing prevents another "+program+" from using it", "error", err)
		return func() error { return nil }, nil
	}
	for end := time.Now().Add(lockPatience); ; time.Sleep(lockRetry) {
		err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if !errors.Is(err, syscall.EWOULDBLOCK) && !errors.Is(err, syscall.EINTR) || time.Now().After(end) {
			break
		}
	}
	switch {
	case errors.Is(err, syscall.EWOULDBLOCK):
		return nil, errors.Join(fmt.Errorf("prefix: %s is in use by another %s%s: stop it, or give this one a prefix of its own", prefix, program, holder(f)), f.Close())
	case err != nil:
		log.Warn("the prefix is not locked: nothing prevents another "+program+" from using it", "path", path, "error", err)
		return f.Close, nil
	}
	// For the error of the next one. On a full disk that has to do without.
	host, _ := os.Hostname()
	_ = f.Truncate(0)
	_, _ = f.WriteAt(fmt.Appendf(nil, held, os.Getpid(), host), 0)
	return f.Close, nil
}

func lockFile(prefix, program string) string { return filepath.Join(prefix, program+".lock") }

// held is what the file of a lock says.
const held = "pid %d on %s\n"

// ErrNotRunning means that no process of a program has a prefix.
var ErrNotRunning = errors.New("is not running")

// Running finds the process that has a prefix by Lock, to send it signals. The error is an
// ErrNotRunning when there is none, and another one when it can not be told, or runs on
// another machine or in another container.
func Running(prefix, program string) (*os.Process, error) {
	f, err := os.Open(lockFile(prefix, program))
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%s %w with the prefix %s", program, ErrNotRunning, prefix)
	}
	if err != nil {
		return nil, fmt.Errorf("find the running %s: %w", program, err)
	}
	defer func() { _ = f.Close() }()
	// Who gets the lock knows that nobody has it, whatever is in the file. A process that
	// starts in this moment tries again.
	err = syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB)
	if err == nil {
		return nil, fmt.Errorf("%s %w with the prefix %s", program, ErrNotRunning, prefix)
	}
	if !errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, fmt.Errorf("find the running %s: %w", program, err)
	}
	var pid int
	var host string
	if _, err := fmt.Fscanf(f, held, &pid, &host); err != nil || pid < 1 {
		return nil, fmt.Errorf("find the running %s: %s contains no process id", program, f.Name())
	}
	if here, _ := os.Hostname(); host != here {
		return nil, fmt.Errorf("find the running %s: it is on host %s, but this is %s", program, host, here)
	}
	return os.FindProcess(pid)
}

// holder tells who wrote the file of a lock. The host matters where each container counts its
// processes from 1.
func holder(f *os.File) string {
	text, _ := io.ReadAll(io.LimitReader(f, 300))
	if line, _, whole := strings.Cut(string(text), "\n"); whole {
		return " (" + line + ")"
	}
	return ""
}

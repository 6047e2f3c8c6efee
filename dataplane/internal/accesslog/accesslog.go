// Package accesslog writes one line a request, in the format that nginx calls combined with Kong's
// request id and the configuration's revision at the end, or in one that the operator gives, and
// one a stream in the format that Kong calls basic, with the same at the end. It owns a buffer and
// its file; a reopened file takes the lines from then on. It refuses to block a request for longer
// than a write to a buffer: when the disk does not keep up lines are dropped, and the data plane's
// log says how many.
package accesslog

import (
	"bytes"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/logging"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/percpu"
)

const (
	flushEvery = 500 * time.Millisecond
	flushSize  = 64 << 10
	maxSize    = 4 << 20
	// patience is how long a pipe that nobody reads holds up that the log is closed or opened again.
	patience = time.Second
	// Missing lines are told of once in tellEvery.
	tellEvery = time.Minute
)

// Log is an access log. It is safe for concurrent use.
type Log struct {
	path string
	log  hclog.Logger
	// Dropped counts lines that are in no file.
	Dropped atomic.Int64
	// Format of the lines of requests, nil for ours. It is set before the first one.
	Format *Format

	formatters []formatter

	mu sync.Mutex
	// buffer has the lines that are not written yet; spare is another one, for those that come
	// while it is.
	buffer, spare []byte

	// writing is held while lines are written to the file, and while another takes its place.
	writing sync.Mutex
	file    atomic.Pointer[os.File]
	// told is how many dropped lines the data plane's log knows of, and since when.
	told   int64
	toldAt time.Time

	wake chan struct{}
	stop chan struct{}
	done sync.WaitGroup
}

// Open opens the log; the folder must exist. The logger is told of lines that are missing; nil is
// for none.
func Open(path string, log hclog.Logger) (*Log, error) {
	if log == nil {
		log = hclog.NewNullLogger()
	}
	l := &Log{path: path, log: log, wake: make(chan struct{}, 1), stop: make(chan struct{})}
	l.formatters = make([]formatter, percpu.Shards())
	if err := l.Reopen(); err != nil {
		return nil, err
	}
	l.done.Go(l.run)
	return l, nil
}

// Reopen opens the file by its name again, after it was moved away.
func (l *Log) Reopen() error {
	flags := 0
	if l.file.Load() != nil {
		flags = syscall.O_NONBLOCK // a pipe that has lost its reader is refused, and not waited for
	}
	f, err := logging.OpenFile(l.path, flags, 0o640)
	if err != nil {
		return fmt.Errorf("open access log: %w", err)
	}
	l.hurry()
	l.flush()
	l.writing.Lock()
	old := l.file.Swap(f)
	l.writing.Unlock()
	if old != nil {
		return old.Close()
	}
	return nil
}

// Close writes what is left and closes the file.
func (l *Log) Close() error {
	l.hurry()
	close(l.stop)
	l.done.Wait()
	l.flush()
	return l.file.Load().Close()
}

// hurry bounds how long the file's last writes take. Files on disks know no such bound.
func (l *Log) hurry() {
	if f := l.file.Load(); f != nil {
		_ = f.SetWriteDeadline(time.Now().Add(patience))
	}
}

func (l *Log) run() {
	ticker := time.NewTicker(flushEvery)
	defer ticker.Stop()
	for {
		select {
		case <-l.stop:
			return
		case <-ticker.C:
		case <-l.wake:
		}
		l.flush()
	}
}

func (l *Log) flush() {
	l.mu.Lock()
	b := l.buffer
	if len(b) > 0 {
		l.buffer, l.spare = l.spare, nil
	}
	l.mu.Unlock()
	if len(b) == 0 {
		return
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	n, err := l.file.Load().Write(b)
	if err != nil {
		l.Dropped.Add(int64(bytes.Count(b[n:], []byte("\n"))))
	}
	l.tell(err)
	if cap(b) <= 4*flushSize {
		l.mu.Lock()
		l.spare = b[:0]
		l.mu.Unlock()
	}
}

// tell says how many lines were dropped since it said so before.
func (l *Log) tell(err error) {
	dropped := l.Dropped.Load()
	if dropped == l.told || time.Since(l.toldAt) < tellEvery {
		return
	}
	l.log.Error("access log entries were dropped", "path", l.path, "lines", dropped-l.told, "error", err)
	l.told, l.toldAt = dropped, time.Now()
}

// Write adds the line of an exchange.
func (l *Log) Write(x *pdk.Exchange) {
	w := &l.formatters[percpu.Index(len(l.formatters))]
	w.mu.Lock()
	defer w.mu.Unlock()
	if l.Format != nil && !x.Request.IsStream() {
		w.line = w.appendFormat(w.line[:0], l.Format, x)
	} else {
		w.line = w.appendLine(w.line[:0], x)
	}
	l.add(w.line)
	if cap(w.line) > flushSize {
		w.line = nil
	}
}

func (l *Log) add(line []byte) {
	l.mu.Lock()
	if len(l.buffer) > maxSize {
		l.mu.Unlock()
		l.Dropped.Add(1)
		return
	}
	l.buffer = append(l.buffer, line...)
	full := len(l.buffer) > flushSize
	l.mu.Unlock()
	if full {
		select {
		case l.wake <- struct{}{}:
		default:
		}
	}
}

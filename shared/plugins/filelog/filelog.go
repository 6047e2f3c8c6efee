// Package filelog implements the file-log plugin, which appends one line per request to a file. One
// goroutine per file writes whole lines in order, so requests never wait for the disk. With reopen, the
// file is reopened for each write; otherwise it stays open until it is renamed or deleted, until
// SIGUSR1 or a reload, or until another log file needs its descriptor.
package filelog

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/queue"
	"github.com/sluice-gateway/sluice/shared/pdk/record"
	"github.com/sluice-gateway/sluice/shared/pdk/sink"
	"github.com/sluice-gateway/sluice/shared/process/logging"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua/kit"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is the file-log plugin.
var Plugin = &pdk.Plugin{
	Name:     "file-log",
	Priority: 9,
	Role:     pdk.RoleOptional,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
	Offline:  pdk.Offline{Skip: true},
	Traits:   trait.Plugin{Cloneable: true, SendsSecrets: trait.Nowhere, SecretAccess: trait.Logs},
}

var pluginSchema = &schema.Schema{
	Name: "file-log",
	Fields: []schema.Field{
		schema.Protocols(schema.AllProtocols, schema.HTTPProtocols...),
		schema.PluginConfig(
			schema.Field{Name: "path", Type: schema.String, Required: true, Match: "^[^*&%%\\`]+$", Err: "not a valid filename"}.
				Reaching(
					schema.ReachFiles,
				).Described("Path of the log file. It is created if missing; its directory must exist. The gateway's own files are refused."),
			schema.Field{Name: "reopen", Type: schema.Boolean, Default: false, Required: true}.
				Described("Reopen the file for every write. Otherwise a renamed or deleted file is replaced within a second."),
			schema.CustomFieldsByLua(),
		).With(schema.Public, "path"),
	},
}

type config struct {
	Path              string            `json:"path"`
	Reopen            bool              `json:"reopen"`
	CustomFieldsByLua map[string]string `json:"custom_fields_by_lua"`
}

const (
	// batchSize is the maximum number of lines per write.
	batchSize = 256
	// flushTimeout is how long a blocked destination may delay shutdown.
	flushTimeout = 2 * time.Second
	// readerPoll is the interval between attempts to open a FIFO that has no reader.
	readerPoll = 50 * time.Millisecond
	// checkInterval is the least time between two checks that the path still names the open file.
	checkInterval = time.Second
)

type plugin struct {
	feed   *sink.Feed
	custom func(x *pdk.Exchange)
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	guard, _ := env.(fileGuard)
	if err := checkPath(guard, c.Path); err != nil {
		return pdk.Phases{}, err
	}
	custom, err := kit.CustomFields(env, "file-log", c.CustomFieldsByLua)
	if err != nil || env.Validating() {
		return pdk.Phases{}, err
	}
	key := c.Path
	if c.Reopen {
		key += " reopen"
	}
	p := &plugin{custom: custom}
	p.feed, _ = env.Shared(key, func() any {
		dest := &file{pool: openFiles(), guard: guard, path: c.Path, reopen: c.Reopen}
		dest.unregister = logging.OnReopen(dest.rotate)
		batching := sink.BestEffortQueueConfig(batchSize)
		batching.MaxCoalescingDelay = 0.005 // each write costs a wake-up and a file system transaction
		return sink.NewFeed(queue.Options{Config: batching, Send: sink.Concatenated(dest.write), FlushTimeout: flushTimeout, Logger: env.Logger()}, dest)
	}).(*sink.Feed)
	return pdk.Phases{Log: p.log}, nil
}

// fileGuard is implemented by a host that has files of its own; see settings.Settings.OwnFile.
type fileGuard interface{ OwnFile(path string) bool }

// checkPath refuses the gateway's own files. guard may be nil.
func checkPath(guard fileGuard, path string) error {
	if guard != nil && guard.OwnFile(path) {
		return fmt.Errorf("path: %s is one of the gateway's own files; choose another, such as one in the folder logs of the prefix", path)
	}
	return nil
}

func (p *plugin) log(x *pdk.Exchange) {
	if p.custom != nil {
		p.custom(x)
	}
	e := queue.NewEntry()
	e.B = append(record.Append(e.B, x), '\n')
	p.feed.Put(e)
}

// file is a log file that the queue's goroutine writes to. Close may run during a write, if the queue
// gave up waiting for that write.
type file struct {
	path   string
	reopen bool
	guard  fileGuard
	pool   *pool
	handle handle

	writing    sync.Mutex  // held during a write
	rotated    atomic.Bool // the open file must be closed before the next write
	checked    time.Time   // when the path was last checked; guarded by writing
	unregister func()
}

// rotate makes the next write open the path again. It closes the file now unless that would
// interrupt a write.
func (f *file) rotate() {
	f.rotated.Store(true)
	if f.writing.TryLock() {
		defer f.writing.Unlock()
		_ = f.closeFile()
	}
}

func (f *file) write(ctx context.Context, lines []byte) error {
	f.writing.Lock()
	defer f.writing.Unlock()

	if f.rotated.Swap(false) {
		_ = f.closeFile()
	}

	out, err := f.open(ctx)
	if err == nil && f.isStale(out) {
		_ = f.closeFile()
		out, err = f.open(ctx)
	}
	if err != nil {
		return fmt.Errorf("open log: %w", err)
	}
	defer f.pool.put(&f.handle)

	_, err = out.Write(lines)
	if f.reopen || err != nil || f.rotated.Load() {
		_ = f.closeFile()
	}
	if err != nil {
		return fmt.Errorf("write log: %w", err)
	}
	return nil
}

// isStale reports whether the path has ceased to name out, as after a rotation. It looks once per checkInterval.
func (f *file) isStale(out *os.File) bool {
	if time.Since(f.checked) < checkInterval {
		return false
	}
	f.checked = time.Now()

	held, err := out.Stat()
	if err != nil || !held.Mode().IsRegular() {
		return false
	}
	if named, err := os.Stat(f.path); err == nil && os.SameFile(held, named) {
		return false
	}
	if stat, ok := held.Sys().(*syscall.Stat_t); ok && stat.Nlink == 0 {
		return true
	}

	// A renamed file keeps the entries until its successor can be opened, which logrotate may have to create.
	next, err := f.openPath()
	if err != nil {
		return false
	}
	_ = next.Close()
	return true
}

// openPath creates a missing file with Kong's mode, so that log collectors running as another user can read it.
func (f *file) openPath() (*os.File, error) {
	if err := checkPath(f.guard, f.path); err != nil { // a link may have changed since the config was built
		return nil, err
	}
	return logging.OpenFile(f.path, syscall.O_NONBLOCK, 0o644)
}

// open returns the file, and opens it if necessary. For a FIFO, it waits for a reader until ctx is done.
func (f *file) open(ctx context.Context) (*os.File, error) {
	for ctx.Err() == nil {
		out, err := f.pool.get(ctx, &f.handle, f.openPath)
		if !errors.Is(err, logging.ErrNoReader) {
			return out, err
		}
		time.Sleep(readerPoll)
	}
	return nil, ctx.Err()
}

// Close closes the file, which also interrupts a blocked write to a pipe.
func (f *file) Close() error {
	f.unregister()
	return f.closeFile()
}

func (f *file) closeFile() error { return f.pool.close(&f.handle) }

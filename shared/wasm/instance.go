package wasm

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/sys"
)

// instance is a filter's code with memory of its own. One call is in it at a time.
type instance struct {
	m   *module
	mod api.Module
	ctx context.Context //nolint:containedctx // leads what filters call back to the instance

	mu sync.Mutex
	// dead is set when a call failed: what the memory holds can't be trusted then.
	dead bool
	// guests by their ids, and those of filters.
	guests map[uint32]*guest
	roots  map[*Filter]*guest
	lastID uint32
	// now is the guest for whom the filter works.
	now   *guest
	stack [8]uint64
	out   output
	// said is what the filter says last as a warning or worse in a call: often why it fails.
	said string

	allocate                                        api.Function
	created, started, configured, done, deleted     api.Function
	requestHeaders, requestBody, requestTrailers    api.Function
	responseHeaders, responseBody, responseTrailers api.Function
	called, foreign, ticked, queued, logged         api.Function
}

type instanceKey struct{}

// start makes an instance that has no guests yet.
func (m *module) start() (*instance, error) {
	i := &instance{m: m, guests: map[uint32]*guest{}, roots: map[*Filter]*guest{}}
	i.out.i = i
	i.ctx = context.WithValue(m.r.ctx, instanceKey{}, i)
	ctx, cancel := context.WithTimeout(i.ctx, m.r.o.MaxTime)
	defer cancel()
	config := wazero.NewModuleConfig().WithName("").WithStartFunctions().WithArgs(m.file.Name).
		WithStdout(&i.out).WithStderr(&i.out).WithSysWalltime().WithSysNanotime().WithRandSource(rand.Reader)
	mod, err := m.engine.InstantiateModule(ctx, m.compiled, config)
	if err != nil {
		return nil, fmt.Errorf("start filter %s: %w", m.file.Name, plain(err))
	}
	i.mod = mod
	for name, to := range map[string]*api.Function{
		"proxy_on_context_create": &i.created, "proxy_on_vm_start": &i.started, "proxy_on_configure": &i.configured,
		"proxy_on_done": &i.done, "proxy_on_delete": &i.deleted, "proxy_on_log": &i.logged,
		"proxy_on_request_headers": &i.requestHeaders, "proxy_on_request_body": &i.requestBody, "proxy_on_request_trailers": &i.requestTrailers,
		"proxy_on_response_headers": &i.responseHeaders, "proxy_on_response_body": &i.responseBody, "proxy_on_response_trailers": &i.responseTrailers,
		"proxy_on_http_call_response": &i.called, "proxy_on_foreign_function": &i.foreign, "proxy_on_tick": &i.ticked, "proxy_on_queue_ready": &i.queued,
	} {
		*to = mod.ExportedFunction(name)
	}
	if i.allocate = mod.ExportedFunction("proxy_on_memory_allocate"); i.allocate == nil {
		i.allocate = mod.ExportedFunction("malloc")
	}
	if i.allocate == nil {
		i.end()
		return nil, fmt.Errorf("start filter %s: it exports neither proxy_on_memory_allocate nor malloc", m.file.Name)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	begin := []string{"_initialize", "main"}
	if mod.ExportedFunction("_initialize") == nil {
		begin = []string{"_start"}
	}
	for _, name := range begin {
		fn := mod.ExportedFunction(name)
		if fn == nil {
			continue
		}
		if _, err := i.call(nil, fn, make([]uint64, len(fn.Definition().ParamTypes()))...); err != nil {
			return nil, fmt.Errorf("start filter %s: %w", m.file.Name, err)
		}
	}
	return i, nil
}

// call enters the filter for a guest. The instance must be locked, and is dead after an error.
func (i *instance) call(g *guest, fn api.Function, args ...uint64) (uint64, error) {
	before := i.now
	if i.now = g; before == nil {
		i.said = ""
	}
	defer func() { i.now = before }()
	ctx, cancel := context.WithTimeout(i.ctx, i.m.r.o.MaxTime)
	defer cancel()
	clear(i.stack[:])
	copy(i.stack[:], args)
	if err := fn.CallWithStack(ctx, i.stack[:]); err != nil {
		i.end()
		why := i.plain(err)
		if i.said != "" {
			why = fmt.Errorf("%w: %s", why, i.said)
		}
		return 0, fmt.Errorf("%s: %w", fn.Definition().Name(), why)
	}
	return i.stack[0], nil
}

// id returns a number for a guest that no other one has here. The instance must be locked.
func (i *instance) id() uint32 {
	for {
		i.lastID = (i.lastID + 1) & (1<<31 - 1)
		if i.lastID != 0 && i.guests[i.lastID] == nil {
			return i.lastID
		}
	}
}

// end throws the instance away.
func (i *instance) end() {
	if i.dead {
		return
	}
	i.dead = true
	i.out.flush()
	for _, g := range i.roots {
		g.stopTicks()
	}
	_ = i.mod.CloseWithExitCode(i.ctx, 1) // it has nothing open
	i.m.remove(i)
}

// plain says why a call failed, for people who know the filter but not the interpreter.
func (i *instance) plain(err error) error {
	if e, ok := errors.AsType[*sys.ExitError](err); ok && e.ExitCode() == sys.ExitCodeDeadlineExceeded {
		return fmt.Errorf("it timed out after %v", i.m.r.o.MaxTime)
	}
	return plain(err)
}

func plain(err error) error {
	text, where, _ := strings.Cut(err.Error(), "\nwasm stack trace:")
	text = strings.TrimSuffix(text, " (recovered by wazero)")
	if frames := strings.Split(strings.TrimSpace(where), "\n"); frames[0] != "" {
		text += " in " + strings.TrimSpace(frames[0])
	}
	return errors.New(text)
}

// output takes what a filter writes to its standard streams, line by line. Languages tell
// there why they give up.
type output struct {
	i    *instance
	line []byte
}

// maxLine bounds a line of output.
const maxLine = 4 << 10

// Write follows io.Writer.
func (o *output) Write(p []byte) (int, error) {
	n := len(p)
	for len(p) > 0 {
		line, rest, whole := bytes.Cut(p, []byte("\n"))
		if room := maxLine - len(o.line); room > 0 {
			o.line = append(o.line, line[:min(room, len(line))]...)
		}
		if p = rest; whole {
			o.flush()
		}
	}
	return n, nil
}

func (o *output) flush() {
	if len(o.line) > 0 {
		if o.i.said == "" { // the first line says why, where languages give up
			o.i.said = string(o.line)
		}
		o.i.log(levelInfo, string(o.line))
		o.line = o.line[:0]
	}
}

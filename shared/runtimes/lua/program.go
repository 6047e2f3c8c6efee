package lua

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	glua "github.com/yuin/gopher-lua"
)

// MaxSource is the maximum size of a source text, in bytes.
const MaxSource = 1 << 20

// Program is a compiled function. It is immutable and runs on any VM.
type Program struct {
	proto  *glua.FunctionProto
	closed atomic.Bool
	pool   *Pool
	// require replaces the sandbox's function of that name. It may be nil.
	require glua.LGFunction
}

// Check returns a *SyntaxError if source does not compile.
func Check(source string) error {
	_, err := compile(source)
	return err
}

func compile(source string) (*glua.FunctionProto, error) {
	return compileNamed(chunkName(source), source)
}

func compileNamed(name, source string) (proto *glua.FunctionProto, err error) {
	configureInterpreter()
	if len(source) > MaxSource {
		return nil, &SyntaxError{Chunk: name, Line: 1, Message: fmt.Sprintf("the function is longer than %d bytes", MaxSource)}
	}

	p := &parser{scanner: scanner{chunk: name, src: lineEnds.Replace(source), line: 1}}
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case *SyntaxError:
			proto = nil
			err = cause
		default:
			err = &SyntaxError{Chunk: name, Line: 1, Message: fmt.Sprint(cause)}
			proto = nil
		}
	}()

	chunk := p.parseChunk()
	if hidden := hideTestedFunctions(p.src); hidden != p.src {
		p = &parser{scanner: scanner{chunk: name, src: hidden, line: 1}}
		chunk = p.parseChunk()
	}

	proto, err = glua.Compile(chunk, name)
	if e, ok := errors.AsType[*glua.CompileError](err); ok {
		p.fail(max(p.lineOf(e.Line), 1), e.Message, "")
	}
	p.repair(proto)
	return proto, nil
}

var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// Compile compiles source for the pool's VMs. The caller must call Close on the program when it is no
// longer needed.
func (p *Pool) Compile(source string) (*Program, error) {
	if p.sandbox.Mode == Off {
		return nil, ErrDisabled
	}
	proto, err := compile(source)
	if err != nil {
		return nil, err
	}
	return &Program{proto: proto, pool: p}, nil
}

// CompileModule is Compile for a file with a require function of its own. Errors name the file. See Module.
func (p *Pool) CompileModule(file, source string, require glua.LGFunction) (*Program, error) {
	if p.sandbox.Mode == Off {
		return nil, ErrDisabled
	}
	proto, err := compileNamed(file, withoutPreamble(source))
	if err != nil {
		return nil, err
	}
	return &Program{proto: proto, pool: p, require: require}, nil
}

// Module returns the result of a program, which runs once on each VM. It raises a Lua error on failure.
func Module(l *glua.LState, p *Program) glua.LValue {
	r := RunOf(l)
	loaded := r.m.loadProgram(p)
	if loaded.module == nil {
		l.Push(loaded.fn)
		r.Exclusively(func() { l.Call(0, 1) })
		loaded.module = l.Get(-1)
		l.Pop(1)
	}
	return loaded.module
}

// Close lets the VMs drop the program and the data that it retains.
func (p *Program) Close() {
	if !p.closed.Swap(true) {
		p.pool.closedPrograms.Add(1)
	}
}

// loadedProgram is the state of a program on one VM.
type loadedProgram struct {
	fn      *glua.LFunction
	started bool
	// module is the result of Module, or nil.
	module glua.LValue
}

func (m *VM) loadProgram(p *Program) *loadedProgram {
	l, ok := m.loaded[p]
	if !ok {
		fn := m.main.NewFunctionFromProto(p.proto)
		fn.Env = m.environment()
		if p.require != nil {
			fn.Env.RawSetString("require", m.main.NewFunction(p.require))
		}
		l = &loadedProgram{fn: fn}
		m.loaded[p] = l
		m.allocated += tableBytes*2 + closureBytes
	}
	return l
}

// Call runs a program and returns its first result.
func (r *Run) Call(p *Program) (glua.LValue, error) { return r.call(r.m.loadProgram(p).fn) }

// CallKept runs a program. If its first run on a VM returns a function, that function is called now and
// in place of the program from then on, so its upvalues persist.
func (r *Run) CallKept(p *Program) error {
	l := r.m.loadProgram(p)
	first := !l.started
	l.started = true
	v, err := r.call(l.fn)
	if fn, ok := v.(*glua.LFunction); ok && first && err == nil && !r.Exited() {
		l.fn = fn
		_, err = r.call(fn)
	}
	return err
}

// Apply calls a function with arguments and returns all of its results.
func (r *Run) Apply(fn glua.LValue, args ...glua.LValue) ([]glua.LValue, error) {
	l := r.state
	top := l.GetTop()
	l.Push(fn)
	for _, a := range args {
		l.Push(a)
	}
	if err := r.protectedCall(len(args), glua.MultRet); err != nil {
		return nil, r.callError(err)
	}
	results := make([]glua.LValue, l.GetTop()-top)
	for i := range results {
		results[i] = l.Get(top + 1 + i)
	}
	l.SetTop(top)
	return results, nil
}

// Do runs fn as a protected call on the VM. Lua errors and exceeded limits are returned as errors.
func (r *Run) Do(fn func(l *glua.LState)) error {
	_, err := r.call(r.state.NewFunction(func(l *glua.LState) int { fn(l); return 0 }))
	return err
}

func (r *Run) call(fn *glua.LFunction) (glua.LValue, error) {
	l := r.state
	l.Push(fn)
	if err := r.protectedCall(0, 1); err != nil {
		return glua.LNil, r.callError(err)
	}
	v := l.Get(-1)
	l.Pop(1)
	return v, nil
}

// protectedCall calls the function on the stack and waits for the threads that it spawns.
func (r *Run) protectedCall(arguments, results int) error {
	r.traceback = ""
	failure, failed := protect(r.state, arguments, results, func(failure glua.LValue) glua.LValue {
		if r.stopErr == nil {
			r.traceback = traceback(r.meter.thread.currentFrame)
		}
		return failure
	})
	if t := r.meter.lightThread; t != nil && failed {
		t.failure = failure
	}
	r.joinThreads(failed)
	if failed {
		return &glua.ApiError{Type: glua.ApiErrorRun, Object: failure}
	}
	return r.stopErr // non-nil if a thread stopped the run, or if a final pcall caught a limit error
}

// Traceback returns the Lua stack of the last call that failed.
func (r *Run) Traceback() string { return r.traceback }

// callError returns the reason why a call failed, or nil if Exit ended it.
func (r *Run) callError(err error) error {
	if r.stopErr != nil {
		if r.Exited() {
			return nil
		}
		return r.stopErr
	}

	e, ok := errors.AsType[*glua.ApiError](err)
	if !ok {
		return err
	}

	switch object := e.Object.(type) {
	case glua.LString:
		return errors.New(string(object))
	case *glua.LTable:
		return errors.New("a table: " + object.String())
	case nil:
		return err
	}
	return errors.New(e.Object.String())
}

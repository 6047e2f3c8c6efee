package lua

import (
	"fmt"
	"slices"
	"strings"

	glua "github.com/yuin/gopher-lua"
)

// RequireIfAllowed implements require for sandboxed code. Installed plugins use Require.
func RequireIfAllowed(l *glua.LState) int {
	name := checkString(l, 1)
	if !RunOf(l).m.pool.sandbox.AllowsRequire(name) {
		l.Error(glua.LString(fmt.Sprintf("require '%s' not allowed within sandbox", name)), 0)
	}
	if strings.HasPrefix(name, "sluice.") {
		l.RaiseError("module '%s' is internal", name)
	}
	return RequireInSandbox(l)
}

// RequireInSandbox loads a separate instance of a bundled module and its dependencies for the
// sandbox, so that sandboxed code cannot modify the instance that installed plugins use. Modules loaded
// from files are shared.
func RequireInSandbox(l *glua.LState) int {
	m := RunOf(l).m
	name := checkString(l, 1)
	if v, ok := m.modules[name]; ok {
		return Return(l, v)
	}

	l.SetTop(0)
	switch open := m.goModule(name); {
	case open != nil:
		open(l)
	case slices.Contains(standardLibraries, name):
		return Return(l, l.GetGlobal(name))
	case m.pool.options.Loader.isBundled(name):
		m.openBundled(l, name)
	default:
		return Return(l, Require(l, name))
	}

	v := l.Get(-1)
	m.modules[name] = v
	return Return(l, v)
}

// openBundled runs a bundled module with the sandbox's kong and ngx, and pushes its result.
func (m *VM) openBundled(l *glua.LState, name string) {
	proto, err := m.pool.options.Loader.load(name, "")
	if err != nil {
		l.RaiseError("%s", err)
	}
	env := l.CreateTable(0, 4)
	meta := l.CreateTable(0, 1)
	env.RawSetString("_G", env)
	env.RawSetString("kong", l.GetGlobal("kong"))
	env.RawSetString("ngx", l.GetGlobal("ngx"))
	env.RawSetString("require", l.NewFunction(RequireInSandbox))
	meta.RawSetString("__index", m.installedGlobals)
	env.Metatable = meta
	l.Push(&glua.LFunction{Proto: proto, Env: env})
	l.Push(glua.LString(name))
	l.Call(1, 1)
}

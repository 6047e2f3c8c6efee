package lua

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	glua "github.com/yuin/gopher-lua"
)

// openGlobals creates the VM's globals. Functions that access files or processes are omitted in every mode;
// see openInstalled for plugins.
func (m *VM) openGlobals() {
	l := m.main
	globals := l.G.Global
	l.SetFuncs(globals, map[string]glua.LGFunction{
		"assert": assert, "error": luaError, "pcall": pcall, "xpcall": xpcall, "select": luaSelect, "unpack": unpack, "next": luaNext,
		"tonumber": toNumber, "print": luaPrint, "require": RequireIfAllowed, "load": luaLoad, "loadstring": luaLoad, "rawlen": rawLen,
		"setmetatable": setMetatable, "getfenv": getEnvironment(globals), "setfenv": setEnvironment,
		"getmetatable": func(l *glua.LState) int { return pushValues(l, l.GetMetatable(l.CheckAny(1))) },
		"tostring":     func(l *glua.LState) int { return pushValues(l, toStringValue(l, l.CheckAny(1))) },
		"type":         func(l *glua.LState) int { return pushValues(l, typeNames[l.CheckAny(1).Type()]) },
		"rawequal":     func(l *glua.LState) int { return pushValues(l, glua.LBool(l.CheckAny(1) == l.CheckAny(2))) },
		"rawget":       func(l *glua.LState) int { return pushValues(l, Get(l.CheckTable(1), l.CheckAny(2))) },
		"rawset": func(l *glua.LState) int {
			Set(l, l.CheckTable(1), l.CheckAny(2), l.CheckAny(3))
			return pushValues(l, l.Get(1))
		},
	})

	l.SetFuncs(globals, map[string]glua.LGFunction{
		"pairs":  iteration("__pairs", globals.RawGetString("next"), glua.LNil),
		"ipairs": iteration("__ipairs", l.NewFunction(nextItem), glua.LNumber(0)),
	})

	m.pcall, _ = globals.RawGetString("pcall").(*glua.LFunction)
	m.xpcall, _ = globals.RawGetString("xpcall").(*glua.LFunction)
	l.SetGlobal("_G", globals)
	l.SetGlobal("_VERSION", glua.LString("Lua 5.1"))

	for _, library := range []struct {
		name  string
		table *glua.LTable
	}{
		{"bit", newLibrary(l, bitLibrary())},
		{"coroutine", newLibrary(l, coroutineLibrary())},
		{"os", newLibrary(l, osLibrary())},
		{"string", newLibrary(l, stringLibrary())},
		{"table", newLibrary(l, tableLibrary())},
		{"math", newMathLibrary(l)},
		{"io", newLibrary(l, map[string]glua.LGFunction{"type": ioType})},
		{"jit", newJITLibrary(l)},
	} {
		l.SetGlobal(library.name, library.table)
	}

	meta := l.CreateTable(0, 1)
	meta.RawSetString("__index", l.GetGlobal("string"))
	l.SetMetatable(glua.LString(""), meta)
	m.Keep(meta)
}

func newLibrary(l *glua.LState, functions map[string]glua.LGFunction) *glua.LTable {
	t := l.CreateTable(0, len(functions))
	for _, name := range slices.Sorted(maps.Keys(functions)) {
		t.RawSetString(name, l.NewFunction(functions[name]))
	}
	return t
}

// newJITLibrary returns the table jit of a LuaJIT whose compiler is off.
func newJITLibrary(l *glua.LState) *glua.LTable {
	nothing := func(*glua.LState) int { return 0 }
	t := newLibrary(l, map[string]glua.LGFunction{
		"on": nothing, "off": nothing, "flush": nothing, "status": func(l *glua.LState) int { return pushValues(l, glua.LFalse) },
	})
	setStrings(t, map[string]string{"os": "Linux", "arch": "x64", "version": "LuaJIT 2.1"})
	t.RawSetString("version_num", glua.LNumber(20100))
	return t
}

func setStrings(t *glua.LTable, values map[string]string) {
	for k, v := range values {
		t.RawSetString(k, glua.LString(v))
	}
}

var typeNames = func() (names [glua.LTChannel + 1]glua.LValue) {
	for kind := range names {
		names[kind] = glua.LString(glua.LValueType(kind).String())
	}
	return names
}()

// frameAt returns the frame at a level of a thread's stack, or nil. The running function has level 0.
func frameAt(l *glua.LState, level int) *callFrame {
	frame := threadOf(l).currentFrame
	for ; level != 0 && frame != nil; level-- {
		frame = frame.Parent
	}
	return frame
}

func luaError(l *glua.LState) int {
	v := l.Get(1)
	level := optInt(l, 2, 1)
	if message, ok := asString(v); ok && level > 0 {
		RunOf(l).Alloc(l, len(message)+stringBytes)
		v = glua.LString(position(frameAt(l, level)) + message)
	}
	throw(v)
	return 0
}

func assert(l *glua.LState) int {
	if glua.LVAsBool(l.CheckAny(1)) {
		return l.GetTop()
	}
	if l.GetTop() == 1 {
		l.RaiseError("assertion failed!")
	}
	l.Remove(1)
	l.SetTop(1)
	return luaError(l)
}

func luaSelect(l *glua.LState) int {
	count := l.GetTop() - 1
	if s, ok := l.Get(1).(glua.LString); ok && strings.HasPrefix(string(s), "#") {
		return pushNumber(l, count)
	}
	n := checkInt(l, 1)
	if n < 0 {
		n += count + 1
	}
	if n < 1 {
		l.ArgError(1, "index out of range")
	}
	return max(count-n+1, 0)
}

// iteration returns pairs or ipairs.
func iteration(metamethod string, iterator, start glua.LValue) glua.LGFunction {
	return func(l *glua.LState) int {
		if fn := l.GetMetaField(l.CheckAny(1), metamethod); fn != glua.LNil {
			pushValues(l, fn, l.Get(1))
			l.Call(1, 3)
			return 3
		}
		return pushValues(l, iterator, l.CheckTable(1), start)
	}
}

func luaNext(l *glua.LState) int {
	key, v, steps := tableOf(l.CheckTable(1)).next(l.Get(2))
	if steps < 0 {
		l.RaiseError("invalid key to 'next'")
	}
	RunOf(l).Work(l, steps/16)
	if key == glua.LNil {
		return pushValues(l, key)
	}
	return pushValues(l, key, v)
}

func nextItem(l *glua.LState) int {
	t := l.CheckTable(1)
	i := checkInt(l, 2) + 1
	if v := getInt(t, i); v != glua.LNil {
		return pushValues(l, meterOf(l).numbers.LNumber2I(glua.LNumber(i)), v)
	}
	return 0
}

func rawLen(l *glua.LState) int {
	if s, ok := l.Get(1).(glua.LString); ok {
		return pushNumber(l, len(s))
	}
	return tableGetn(l)
}

func checkMetatable(l *glua.LState, n int) glua.LValue {
	v := l.Get(n)
	if l.GetTop() < n || (v != glua.LNil && asTable(v) == nil) {
		l.ArgError(n, "nil or table expected")
	}
	return v
}

func setMetatable(l *glua.LState) int {
	t := l.CheckTable(1)
	meta := checkMetatable(l, 2)
	if l.GetMetaField(t, "__metatable") != glua.LNil {
		l.RaiseError("cannot change a protected metatable")
	}
	t.Metatable = meta
	return pushValues(l, t)
}

// functionArgument returns the function that argument 1 of getfenv or setfenv gives, or names by its level.
func functionArgument(l *glua.LState) *glua.LFunction {
	if fn, ok := l.Get(1).(*glua.LFunction); ok {
		return fn
	}
	frame := frameAt(l, optInt(l, 1, 1))
	if frame == nil {
		l.ArgError(1, "invalid level")
		return nil
	}
	return frame.Fn
}

func getEnvironment(globals *glua.LTable) glua.LGFunction {
	return func(l *glua.LState) int {
		if fn := functionArgument(l); !fn.IsG {
			return pushValues(l, fn.Env)
		}
		return pushValues(l, globals)
	}
}

func setEnvironment(l *glua.LState) int {
	env := l.CheckTable(2)
	fn := functionArgument(l)
	if fn.IsG {
		l.RaiseError("'setfenv' cannot change environment of given object")
	}
	fn.Env = env
	return pushValues(l, fn)
}

func toNumber(l *glua.LState) int {
	base := optInt(l, 2, 10)
	if base == 10 {
		RunOf(l).Work(l, stringLength(l.CheckAny(1))/16)
		if f, ok := asNumber(l.Get(1)); ok {
			return pushNumber(l, f)
		}
		return pushValues(l, glua.LNil)
	}

	digits, sign := cutSign(strings.Trim(checkString(l, 1), asciiSpace))
	if base < 2 || base > 36 {
		l.ArgError(2, "base out of range")
	}
	if base == 16 && len(digits) > 2 && strings.EqualFold(digits[:2], "0x") {
		digits = digits[2:]
	}

	// As in C, a number that is too large becomes the largest one.
	n, err := strconv.ParseUint(digits, base, 64)
	if err != nil && n == 0 {
		return pushValues(l, glua.LNil)
	}
	return pushNumber(l, sign*float64(n))
}

func luaPrint(l *glua.LState) int {
	r := RunOf(l)
	if r.m.pool.options.Print == nil {
		return 0
	}
	parts := make([]string, l.GetTop())
	for i := range parts {
		parts[i] = ToString(l, l.Get(i+1))
		r.Alloc(l, len(parts[i]))
	}
	r.m.pool.options.Print(r, strings.Join(parts, "\t"))
	return 0
}

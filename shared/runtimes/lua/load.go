package lua

import (
	"errors"
	"os"
	"strings"

	glua "github.com/yuin/gopher-lua"
)

// luaLoad implements load and loadstring. It compiles a string, or the pieces that a function returns.
func luaLoad(l *glua.LState) int { return loadWithEnv(l, RunOf(l).m.environment()) }

func loadWithEnv(l *glua.LState, env *glua.LTable) int {
	source, isText := asString(l.Get(1))
	name := optString(l, 2, source)
	if !isText {
		reader := l.CheckFunction(1)
		name = optString(l, 2, "=(load)")
		l.Push(l.NewFunction(func(l *glua.LState) int { source = readPieces(l, reader); return 0 }))
		if failure, failed := PCall(l, 0, 0, nil); failed {
			return pushValues(l, glua.LNil, failure)
		}
	}

	if !strings.Contains(optString(l, 3, "t"), "t") {
		return Result(l, nil, errors.New("attempt to load chunk with wrong mode"))
	}

	if strings.HasPrefix(name, "=") || strings.HasPrefix(name, "@") {
		name = name[1:]
	} else {
		name = chunkName(name)
	}

	r := RunOf(l)
	r.Work(l, 8*len(source))
	r.Alloc(l, 32*len(source))
	proto, err := compileNamed(name, withoutPreamble(source))
	if given := asTable(l.Get(4)); given != nil {
		env = given
	}
	return Result(l, &glua.LFunction{Proto: proto, Env: env}, err)
}

func readPieces(l *glua.LState, reader *glua.LFunction) string {
	b := newBuffer(l)
	for {
		v := callForValue(l, reader)
		piece, ok := asString(v)
		if !ok && v != glua.LNil {
			l.RaiseError("reader function must return a string")
		}
		if piece == "" {
			return b.finishString()
		}
		b.write(piece)
	}
}

// loadFile implements loadfile. It returns the function, or nil and a message.
func loadFile(l *glua.LState) int {
	file := checkString(l, 1)
	env := l.OptTable(3, RunOf(l).m.installedGlobals)
	source, err := ReadSource(file)
	if err != nil {
		return Result(l, nil, errors.New("cannot open "+file+": "+systemMessage(err)))
	}
	proto, err := compileNamed(file, source)
	return Result(l, &glua.LFunction{Proto: proto, Env: env}, err)
}

func doFile(l *glua.LState) int {
	l.SetTop(1)
	if loadFile(l) == 2 {
		throw(l.Get(-1))
	}
	l.Call(0, glua.MultRet)
	return l.GetTop() - 1
}

func packageSearchPath(l *glua.LState) int {
	name := checkString(l, 1)
	if separator := optString(l, 3, "."); separator != "" {
		name = strings.ReplaceAll(name, separator, optString(l, 4, "/"))
	}

	var tried strings.Builder
	for template := range strings.FieldsFuncSeq(checkString(l, 2), func(c rune) bool { return c == ';' }) {
		file := strings.ReplaceAll(template, "?", name)
		if _, err := os.Stat(file); err == nil {
			return Return(l, glua.LString(file))
		}
		tried.WriteString("\n\tno file '" + file + "'")
	}
	return Return(l, glua.LNil, glua.LString(tried.String()))
}

func packageSeeAll(l *glua.LState) int {
	t := l.CheckTable(1)
	if t.Metatable == glua.LNil {
		t.Metatable = l.CreateTable(0, 1)
	}
	l.SetField(t.Metatable, "__index", RunOf(l).m.installedGlobals)
	return 0
}

// module implements Lua 5.1's module function.
func module(l *glua.LState) int {
	m := RunOf(l).m
	name := checkString(l, 1)

	caller := frameAt(l, 1)
	if caller == nil || caller.Fn.IsG {
		l.RaiseError("no calling Lua function")
		return 0
	}

	loaded := m.packages.RawGetString("loaded")
	t := asTable(l.GetField(loaded, name))
	if t == nil {
		t = asTable(l.FindTable(m.installedGlobals, name, 1))
		if t == nil {
			l.RaiseError("name conflict for module '%s'", name)
		}
		l.SetField(loaded, name, t)
	}

	if t.RawGetString("_NAME") == glua.LNil {
		t.RawSetString("_M", t)
		setStrings(t, map[string]string{"_NAME": name, "_PACKAGE": name[:strings.LastIndexByte(name, '.')+1]})
	}

	caller.Fn.Env = t
	for _, option := range Arguments(l, 2) {
		callForValue(l, option, t)
	}
	return pushValues(l, t)
}

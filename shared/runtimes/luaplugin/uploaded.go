package luaplugin

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua/kit"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// uploadLimits bound the top level of an uploaded file, and each call of a validator in its schema.
var uploadLimits = lua.Limits{Instructions: 5_000_000, Memory: 16 << 20, Time: 5 * time.Second}

// harmlessGlobals are those that the settings can add to the sandbox, and that reach nothing outside a VM.
var harmlessGlobals = strings.Fields("getmetatable math.randomseed rawequal rawget rawset setmetatable")

// builtinLoader finds no file.
var builtinLoader = sync.OnceValue(func() *lua.Loader { return kit.NewLoader(nil, nil) })

// LoadUploaded reads a plugin that comes with the configuration. allowed is the sandbox in which it serves requests.
//
// The top level of its files and the validators of its schema run in a VM of their own. Whatever the sandbox allows,
// that VM has no files, sockets or environment, and cannot wait. An error is a *schema.Violation, except for lua.ErrTime.
func LoadUploaded(allowed lua.Sandbox, e *entity.CustomPlugin) (*pdk.Plugin, error) {
	if allowed.Mode == lua.Off {
		return nil, schema.Violate("handler", lua.ErrDisabled.Error())
	}

	isHidden := func(name string) bool { return allowed.Mode != lua.On && !slices.Contains(allowed.Environment, name) }
	pool, err := kit.NewPool(kit.Options{
		Limits:   uploadLimits,
		Sandbox:  lua.Sandbox{Environment: slices.DeleteFunc(slices.Clone(harmlessGlobals), isHidden)},
		Machines: 1,
		Loader:   builtinLoader(),
		Modules:  schemaModules(),
	})
	if err != nil {
		return nil, err
	}
	kit.Close(pool) // code still runs, but every wait fails

	u := &uploadLoader{pool: pool, name: e.Name, allowed: allowed}
	var handler handlerModule
	if err := u.read("handler", e.Handler, func(l *glua.LState, module glua.LValue) {
		refuseWorkerHooks(l, module)
		handler = readHandler(l, module)
	}); err != nil {
		return nil, err
	}

	var definition any
	if err := u.read("schema", e.Schema, func(l *glua.LState, module glua.LValue) {
		definition = converter{u.run}.fromLua(l, module, 0)
	}); err != nil {
		return nil, err
	}
	s, err := readSchema(e.Name, definition)
	if err != nil {
		return nil, schema.Violate("schema", schema.Shorten("schema.lua: "+err.Error()))
	}

	upload := &kit.Upload{Name: e.Name, Handler: e.Handler, Schema: s}
	return handler.plugin(s, e.Handler, upload.NewHandler), nil
}

// uploadLoader reads the two files of an uploaded plugin.
type uploadLoader struct {
	pool    *lua.Pool
	vm      *lua.VM
	name    string
	allowed lua.Sandbox
}

// read runs the code in a field of the entity, and passes the table that it returns to use.
func (u *uploadLoader) read(field, source string, use func(l *glua.LState, module glua.LValue)) error {
	file := field + ".lua"
	err := lua.CheckSize(source)
	var program *lua.Program
	if err == nil {
		program, err = u.pool.CompileModule(file, source, u.require)
	}
	if err == nil {
		u.vm, err = kit.InspectUploaded(u.pool, u.vm, u.name, func(l *glua.LState) { use(l, asTable(l, lua.Module(l, program), field)) })
	}

	if err == nil {
		return nil
	}
	message := err.Error()
	if !strings.HasPrefix(message, file) {
		message = file + ": " + message
	}
	if slices.ContainsFunc(harmlessGlobals, func(name string) bool { return strings.Contains(message, "global '"+name+"'") }) {
		message += "; the sandbox lacks it unless untrusted_lua_sandbox_environment lists it"
	}
	if errors.Is(err, lua.ErrTime) {
		return fmt.Errorf("%s: %w", file, err)
	}
	return schema.Violate(field, schema.Shorten(message))
}

// run runs fn on the VM that loaded the plugin.
func (u *uploadLoader) run(fn func(l *glua.LState)) error {
	_, err := kit.InspectUploaded(u.pool, u.vm, u.name, fn)
	return err
}

// require gives a stand-in for a module that only the settings allow, such as resty.http: the top level of a handler
// usually just keeps it for the phases.
func (u *uploadLoader) require(l *glua.LState) int {
	name := l.CheckString(1)
	if slices.Contains(kit.UploadedModules, name) || !u.allowed.AllowsRequire(name) {
		return kit.RequireUploaded(l)
	}

	standIn := l.NewTable()
	itself := l.NewFunction(func(l *glua.LState) int { return lua.Return(l, standIn) })
	metatable := l.CreateTable(0, 2)
	metatable.RawSetString("__index", itself)
	metatable.RawSetString("__call", itself)
	standIn.Metatable = metatable
	return lua.Return(l, standIn)
}

func refuseWorkerHooks(l *glua.LState, handler glua.LValue) {
	for _, hook := range []string{"init_worker", "configure"} {
		fn, isSet := l.GetField(handler, hook).(*glua.LFunction)
		if !isSet {
			continue
		}
		at := "handler.lua"
		if fn.Proto != nil {
			at = fmt.Sprintf("%s:%d", at, fn.Proto.LineDefined)
		}
		l.Error(glua.LString(at+": "+hook+" does not run in custom_plugins: remove it, or install the plugin as files"), 0)
	}
}

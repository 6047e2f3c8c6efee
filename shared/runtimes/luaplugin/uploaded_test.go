package luaplugin_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua/kit"
	"github.com/sluice-gateway/sluice/shared/runtimes/luaplugin"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const (
	emptySchema  = `return {fields = {}}`
	emptyHandler = "\nreturn {PRIORITY = 1}"
)

func TestUploadedModulesLoad(t *testing.T) {
	for _, module := range kit.UploadedModules {
		e := &entity.CustomPlugin{Name: "mine", Schema: emptySchema, Handler: `assert(require "` + module + `")` + emptyHandler}
		if _, err := luaplugin.LoadUploaded(lua.Sandbox{}, e); err != nil {
			t.Errorf("require %q: %v", module, err)
		}
	}
}

// Each case runs at the top level of both files, and in a validator.
func TestUploadedCodeIsConfinedWhateverTheSettings(t *testing.T) {
	t.Setenv("UPLOADED_TEST", "visible")
	sandboxes := []lua.Sandbox{
		{},
		{Mode: lua.On},
		{Requires: []string{"io", "os", "lfs", "resty.http", "ngx.socket"}, Environment: []string{"io", "os.getenv", "loadstring", "getfenv", "debug"}},
	}

	for code, want := range map[string]string{
		`while true do end`: "instruction limit",
		`local t = {} for i = 1, 1e6 do t[i] = ("x"):rep(1e5) .. i end`: "memory limit",
		`ngx.sleep(30)`:                                                   "",
		`assert(io.open("/etc/hostname"))`:                                "",
		`assert(os.getenv("UPLOADED_TEST"))`:                              "",
		`assert(loadstring("return 1"))`:                                  "",
		`assert(getfenv(require "cjson".encode))`:                         "",
		`assert(require "os".getenv("UPLOADED_TEST") == "visible")`:       "",
		`assert(type(require "lfs".currentdir()) == "string")`:            "",
		`assert(require "kong.tools.utils".load_module_if_exists("lfs"))`: "sandbox",
		`assert(ngx.socket.tcp():connect("127.0.0.1", 1))`:                "sandbox",
		`assert(kong.vault.get("{vault://env/uploaded-test}"))`:           "",
		`ngx.timer.at(0, print)`:                                          "timers are not available",
		`kong.worker_events.register(print, "source")`:                    "not available",
	} {
		for _, sandbox := range sandboxes {
			for _, e := range []*entity.CustomPlugin{{Schema: emptySchema, Handler: code + emptyHandler}, {Schema: code + "\n" + emptySchema, Handler: emptyHandler}} {
				_, err := luaplugin.LoadUploaded(sandbox, e)
				wantError(t, err, want)
			}

			validating := `return {fields = {{config = {type = "record", fields = {{a = {type = "string",
				custom_validator = function() ` + code + ` return true end}}}}}}}`
			p, err := luaplugin.LoadUploaded(sandbox, &entity.CustomPlugin{Name: "mine", Schema: validating, Handler: emptyHandler})
			if err != nil {
				t.Fatalf("load a validator with %s: %v", code, err)
			}
			_, err = p.Schema.Process(schema.Object{"config": schema.Object{"a": "b"}}, schema.Insert, nil)
			wantError(t, err, want)
		}
	}
}

func TestUploadedErrorsNameTheLine(t *testing.T) {
	for _, c := range []struct{ handler, schema, want string }{
		{"local a\nlocal b =\n", emptySchema, "handler.lua:3:"},
		{"\n\nerror('no')", emptySchema, "handler.lua:3: no"},
		{"\nwhile true do end", emptySchema, "handler.lua:2:"},
		{"\nrequire 'resty.http'", emptySchema, "handler.lua:2: require 'resty.http' not allowed"},
		{"local H = {PRIORITY = 1}\nfunction H:init_worker() end\nreturn H", emptySchema, "handler.lua:2: init_worker"},
		{"return {}", emptySchema, "PRIORITY"},
		{"return setmetatable({}, {})", emptySchema, "untrusted_lua_sandbox_environment"},
		{emptyHandler, "\r\nreturn nil + 1", "schema.lua:2:"},
		{emptyHandler, `return {fields = {{config = {type = "strin"}}}}`, "schema.lua"},
	} {
		_, err := luaplugin.LoadUploaded(lua.Sandbox{}, &entity.CustomPlugin{Name: "mine", Handler: c.handler, Schema: c.schema})
		wantError(t, err, c.want)
	}
}

func TestUploadedPluginUsesWhatTheSettingsAllow(t *testing.T) {
	e := &entity.CustomPlugin{Name: "mine", Schema: emptySchema, Handler: "\ufefflocal new = require 'resty.http'.new\nreturn setmetatable({PRIORITY = 1}, {})"}
	for _, sandbox := range []lua.Sandbox{{Mode: lua.On}, {Requires: []string{"resty.http"}, Environment: []string{"setmetatable"}}} {
		if _, err := luaplugin.LoadUploaded(sandbox, e); err != nil {
			t.Errorf("LoadUploaded(%+v) = %v, want no error", sandbox, err)
		}
	}

	_, err := luaplugin.LoadUploaded(lua.Sandbox{Mode: lua.Off}, e)
	wantError(t, err, "untrusted_lua")
}

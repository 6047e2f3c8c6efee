package kit

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/runtimes/ops"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// UploadedModules are the built-in modules that an uploaded plugin, which comes with the configuration, may require besides
// those that the sandbox allows. None of them does I/O.
var UploadedModules = strings.Fields(`bit cjson cjson.safe ffi-zlib lpeg ltn12 lua_pack lyaml math mime socket.url string string.buffer
	table table.clear table.clone table.isarray table.isempty table.new table.nkeys tablepool zlib
	kong.constants kong.db.schema kong.db.schema.typedefs kong.meta kong.plugins.jwt.jwt_parser
	kong.tools.cjson kong.tools.gzip kong.tools.http kong.tools.ip kong.tools.mime_type kong.tools.rand kong.tools.redis.schema
	kong.tools.sha256 kong.tools.string kong.tools.table kong.tools.time kong.tools.timestamp kong.tools.uri kong.tools.utils
	kong.tools.uuid kong.tools.yield
	ngx.base64 ngx.re ngx.req ngx.resp
	resty.ada resty.aes resty.evp resty.hmac resty.ipmatcher resty.jit-uuid resty.jwt resty.jwt-validators
	resty.lrucache resty.lrucache.pureffi resty.md5 resty.random resty.rsa
	resty.sha1 resty.sha224 resty.sha256 resty.sha384 resty.sha512 resty.string
	resty.openssl resty.openssl.bn resty.openssl.cipher resty.openssl.digest resty.openssl.hmac resty.openssl.kdf resty.openssl.mac
	resty.openssl.objects resty.openssl.pkey resty.openssl.rand resty.openssl.version resty.openssl.x509 resty.openssl.x509.altname
	resty.openssl.x509.chain resty.openssl.x509.extension resty.openssl.x509.name resty.openssl.x509.store`)

// RequireUploaded implements require for uploaded plugins.
func RequireUploaded(l *glua.LState) int {
	if slices.Contains(UploadedModules, l.CheckString(1)) {
		return lua.RequireInSandbox(l)
	}
	return lua.RequireIfAllowed(l)
}

// Upload is one version of the handler.lua of an uploaded plugin. Its configs share the module, which a VM keeps while there is one.
// It is safe for concurrent use.
type Upload struct {
	Name, Handler string
	Schema        *schema.Schema

	mu      sync.Mutex
	program *lua.Program // nil without configs
	configs int
}

// NewHandler returns the handler for one config, which is a JSON object. It runs in the sandbox.
func (u *Upload) NewHandler(env pdk.Env, config json.RawMessage) (*Handler, error) {
	program, err := u.acquire(PoolOf(env))
	if err != nil {
		return nil, err
	}

	h := newHandler(env, u.Name, config, func(l *glua.LState) glua.LValue { return lua.Module(l, program) })
	h.schema = u.Schema
	h.scope.IsUploaded = true
	h.untilRemoved(env, u.release)
	return h, nil
}

func (u *Upload) acquire(pool *lua.Pool) (_ *lua.Program, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()

	if u.configs == 0 {
		u.program, err = pool.CompileModule("handler.lua", u.Handler, RequireUploaded)
		if err != nil {
			return nil, err
		}
	}
	u.configs++
	return u.program, nil
}

func (u *Upload) release() {
	u.mu.Lock()
	defer u.mu.Unlock()

	u.configs--
	if u.configs == 0 {
		u.program.Close()
		u.program = nil
	}
}

// refuseIfUploaded raises an error in an uploaded plugin, whose code must not run after an edit has replaced it.
func (c call) refuseIfUploaded(what string) {
	if c.s.plugin != nil && c.s.plugin.IsUploaded {
		c.errorf("%s are not available in custom_plugins: install the plugin as files", what)
	}
}

var uploadedLine = regexp.MustCompile(`\b(handler|schema)\.lua:\d+:`)

// InspectUploaded is Inspect with the privileges of an uploaded plugin. An error of its code has the line, also that of a limit.
func InspectUploaded(pool *lua.Pool, m *lua.VM, plugin string, fn func(l *glua.LState)) (*lua.VM, error) {
	s := origin{scope: &ops.Scope{Plugin: plugin, IsUploaded: true}}.newSession("init")
	return pool.Run(m, s, func(r *lua.Run) error {
		defer s.releaseLocked()
		err := r.Do(fn)
		if line := uploadedLine.FindString(r.Traceback()); err != nil && line != "" && !uploadedLine.MatchString(err.Error()) {
			return fmt.Errorf("%s %w", line, err)
		}
		return err
	})
}

package lua

import (
	"slices"
	"strings"

	glua "github.com/yuin/gopher-lua"
)

// unsupportedNames lists the documented functions of LuaJIT, OpenResty and Kong that Sluice lacks. If a
// function's table is missing too, the table is listed just before it. Calling such a function raises an
// error that names it, and UnsupportedCalls finds the calls without running the code.
var unsupportedNames = strings.Fields(`
	io.popen os.execute os.exit string.dump debug.sethook debug.debug debug.upvalueid package.loadlib
	ngx.exec ngx.run_worker_thread ngx.location ngx.location.capture ngx.location.capture_multi ngx.req.set_body_file
	ngx.process.signal_graceful_exit
	ngx.ssl.verify_client
	ngx.ssl.export_keying_material ngx.ssl.export_keying_material_early ngx.ssl.get_client_random ngx.ssl.get_req_ssl_pointer
	kong.client.tls.disable_http2_alpn
	kong.log.set_format kong.tracing.create_span kong.tracing.link_span kong.tracing.init_spans kong.tracing.set_global_tracer
	kong.vault.flush kong.vault.warmup
	kong.dns.resolve kong.timer.pause kong.timer.run kong.timer.stats
	tcpsock.bind tcpsock.getoption udpsock.bind
`)

// Connector is the name of Kong's SQL connection, which is nil in Sluice.
const Connector = "kong.db.connector"

func isUnsupported(name string) bool { return slices.Contains(unsupportedNames, name) }

// AddUnsupported adds the unsupported functions of a library, such as "ngx" or "ngx.ssl", to its table.
func AddUnsupported(l *glua.LState, library string, t *glua.LTable) {
	for i, name := range unsupportedNames {
		path, ok := strings.CutPrefix(name, library+".")
		parent := t
		parts := strings.Split(path, ".")
		for _, part := range parts[:len(parts)-1] {
			if ok {
				parent, ok = parent.RawGetString(part).(*glua.LTable) // a module, such as ngx.ssl, is no member of ngx
			}
		}

		switch member := parts[len(parts)-1]; {
		case !ok || parent.RawGetString(member) != glua.LNil:
		case i+1 < len(unsupportedNames) && strings.HasPrefix(unsupportedNames[i+1], name+"."):
			parent.RawSetString(member, l.NewTable())
		default:
			parent.RawSetString(member, l.NewFunction(func(l *glua.LState) int {
				l.RaiseError("%s is not supported by Sluice", name)
				return 0
			}))
		}
	}
}

// UnsupportedCall is a call of a function that Sluice lacks.
type UnsupportedCall struct {
	Name string // such as ngx.location.capture
	Line int
}

// UnsupportedCalls lists the calls of unsupported functions in a file, without running it. It follows
// local aliases. It leaves out calls under pcall, and functions that the file tests for or defines. It also
// lists writes such as kong.db.keys:insert, which work only in the plugin that defines the entity, and the
// first mention of Connector.
func UnsupportedCalls(file string) ([]UnsupportedCall, error) {
	source, err := ReadSource(file)
	if err != nil {
		return nil, err
	}
	return SourceUnsupportedCalls(file, source)
}

// SourceUnsupportedCalls is like UnsupportedCalls for source text. name identifies the source in errors.
func SourceUnsupportedCalls(name, source string) (calls []UnsupportedCall, err error) {
	if _, err := compileNamed(name, source); err != nil {
		return nil, err
	}
	references, uses := findReferences(source)
	for _, r := range references {
		if r.use == useCall && uses[r.name]&(useTest|useDefine) == 0 {
			calls = append(calls, UnsupportedCall{r.name, r.line})
		}
	}
	return calls, nil
}

// hideTestedFunctions keeps feature tests such as "if ngx.exec then" working, although an unsupported
// function exists in order to raise its error. In a source that tests for one, it renames the reads of
// that function, so that they yield nil. The source's syntax must be valid.
func hideTestedFunctions(source string) string {
	references, uses := findReferences(source)
	var b strings.Builder
	copied := 0
	for _, r := range references {
		// If the source supplies the function, only its tests are changed.
		testedNotDefined := uses[r.name]&(useTest|useDefine) == useTest
		hide := r.use == useTest || (r.use == useRead && testedNotDefined)
		if r.end > 0 && hide {
			b.WriteString(source[copied:r.end] + "_unsupported")
			copied = r.end
		}
	}
	return b.String() + source[copied:]
}

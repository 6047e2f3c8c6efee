package luaplugin

import (
	"errors"
	"slices"
	"strings"

	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/schema/notation"
)

// schemaModules returns the modules that schema.lua and daos.lua require.
func schemaModules() map[string]glua.LGFunction {
	return map[string]glua.LGFunction{
		"kong.db.schema.typedefs": openTypedefs,
		"kong.tools.redis.schema": typedefModule(func() map[string]schema.Field { return map[string]schema.Field{"config_schema": schema.Redis()} }),
		"sluice.jsonschema":       openJSONSchema,
		"sluice.schema": func(l *glua.LState) int {
			return lua.Return(l, l.SetFuncs(l.NewTable(), map[string]glua.LGFunction{"process": processValue}))
		},
	}
}

func openTypedefs(l *glua.LState) int {
	typedefModule(typedefs)(l)
	module := l.Get(-1)
	l.SetField(module, "classification", classificationConstants(l))
	return 1
}

func typedefs() map[string]schema.Field {
	text := schema.Field{Type: schema.String}
	endpoint := schema.RecordOf(schema.IPOrCIDR().Named("ip"), schema.Port().Named("port"))
	endpoint.Checks = []schema.EntityCheck{{AtLeastOneOf: []string{"ip", "port"}}}
	name := schema.Name()
	name.Unique = true

	// kong.tools.queue obeys only the fields of Kong 3.9.
	queue := schema.Queue()
	queue.Fields = slices.DeleteFunc(queue.Fields, func(f schema.Field) bool { return f.Extra && !f.Unsupported })

	all := map[string]schema.Field{
		"auto_timestamp_ms": schema.TimestampMillis(), "auto_timestamp_s": schema.CreatedAt(), "uuid": schema.ID(),
		"certificate": schema.Certificate(), "key": schema.Key(), "pem": *entity.Keys.Schema.Field("pem"), "jwk": jwkTypedef(),
		"cidr": schema.CIDR(), "cidr_v4": schema.CIDR(), "ip": schema.IP(), "ip_or_cidr": schema.IPOrCIDR(), "port": schema.Port(),
		"host": schema.Host(), "hosts": schema.ArrayOf(schema.WildcardHost()), "host_with_optional_port": schema.HostWithOptionalPort(),
		"wildcard_host": schema.WildcardHost(), "sni": schema.SNI(), "sources": schema.SetOf(endpoint), "destinations": schema.SetOf(endpoint),
		"redis_host": schema.Host(), "redis_server_name": schema.SNI(), "capability": text,
		"cookie_name": schema.CookieName(), "header_name": schema.HeaderName(), "headers": schema.MapOf(schema.HeaderName(), schema.ArrayOf(text)),
		"http_method": schema.HTTPMethod(), "methods": schema.SetOf(schema.HTTPMethod()), "path": schema.Path(), "url": schema.URL(),
		"paths": schema.ArrayOf(schema.RouterPath()), "router_path": schema.RouterPath(), "router_paths": schema.ArrayOf(schema.RouterPath()),
		"name": name, "utf8_name": name, "tag": schema.Tag(), "tags": schema.Tags(), "timeout": schema.Timeout(),
		"no_consumer": schema.NoConsumer(), "no_route": schema.NoRoute(), "no_service": schema.NoService(),
		"no_consumer_group": {Type: schema.Foreign, Reference: "consumer_groups", Eq: schema.Must(nil)},
		"protocol":          schema.OneOf(schema.AllProtocols...), "protocols": schema.Protocols(schema.AllProtocols, schema.HTTPProtocols...),
		"protocols_http": schema.ProtocolsHTTP(), "lua_code": schema.CustomFieldsByLua(), "queue": queue, "propagation": schema.Propagation("w3c"),
		"semantic_version": {Type: schema.String, Match: "^%d+[%.%d]*[%-%w.]*$"}, "ttl": {Type: schema.Number, Between: []float64{0, 1e8}},
	}

	for _, name := range []string{"destinations", "headers", "hosts", "methods", "paths", "sources"} {
		f := all[name]
		f.Eq = schema.Must(nil)
		all["no_"+name] = f
	}
	return all
}

// jwkTypedef returns a record with the members of a JSON Web Key, validated like the key of a keys entity.
func jwkTypedef() schema.Field {
	text := schema.Field{Type: schema.String}
	fields := []schema.Field{text.Named("kid").AsRequired(), schema.ArrayOf(text).Named("key_ops"), schema.ArrayOf(text).Named("x5c")}
	for name := range strings.FieldsSeq("issuer kty use alg x5u x5t x5t#S256 k x y crv n e d p q dp dq qi oth r t") {
		fields = append(fields, text.Named(name))
	}

	f := schema.RecordOf(fields...).AsOptional()
	f.Check = func(v any) error {
		members, _ := v.(schema.Object)
		encoded, err := schema.EncodeJSON(members)
		if err == nil {
			_, err = entity.Keys.Schema.Process(schema.Object{"kid": members["kid"], "jwk": string(encoded)}, schema.Insert, nil)
		}
		if err != nil {
			return errors.New("could not load JWK, likely not a valid key")
		}
		return nil
	}

	return f
}

func typedefModule(fields func() map[string]schema.Field) glua.LGFunction {
	return func(l *glua.LState) int {
		module := l.NewTable()
		metatable := l.SetFuncs(l.CreateTable(0, 2), map[string]glua.LGFunction{"__call": extendTypedef, "__index": typedefAttribute})
		for name, f := range fields() {
			module.RawSetString(name, newTypedef(l, f, metatable))
		}
		return lua.Return(l, module)
	}
}

func newTypedef(l *glua.LState, f schema.Field, metatable glua.LValue) *glua.LTable {
	t := l.CreateTable(0, 2)
	t.RawSetString("type", glua.LString(f.Type))
	t.RawSetString(notation.Typedef, &glua.LUserData{Value: f.Named(""), Metatable: glua.LNil})
	t.Metatable = metatable
	return t
}

// extendTypedef makes a typedef callable, as in Kong: typedef { required = true } returns a copy with
// those attributes merged in.
func extendTypedef(l *glua.LState) int {
	base := l.CheckTable(1)
	merged := l.CreateTable(0, 4)
	base.ForEach(merged.RawSet)
	l.OptTable(2, base).ForEach(merged.RawSet)
	merged.Metatable = base.Metatable
	return lua.Return(l, merged)
}

// typedefAttribute creates the attributes that plugins read from a typedef to build their own fields.
func typedefAttribute(l *glua.LState) int {
	t := l.CheckTable(1)
	name := l.ToString(2)
	holder, ok := t.RawGetString(notation.Typedef).(*glua.LUserData)
	if !ok {
		return 0
	}

	f, _ := holder.Value.(schema.Field)
	nested := map[string]*schema.Field{"elements": f.Elements, "keys": f.Keys, "values": f.Values}[name]
	plain := map[string]any{
		"between":     f.Between,
		"default":     f.Default,
		"description": f.Description,
		"match":       f.Match,
		"one_of":      f.OneOf,
		"required":    f.Required,
	}[name]

	switch {
	case nested != nil:
		t.RawSetString(name, newTypedef(l, *nested, t.Metatable)) // stored, so that changes to it apply
	case name == "fields" && f.Fields != nil:
		list := l.CreateTable(len(f.Fields), 0)
		for _, member := range f.Fields {
			entry := l.CreateTable(0, 1)
			entry.RawSetString(member.Name, newTypedef(l, member, t.Metatable))
			list.Append(entry)
		}
		t.RawSetString(name, list)
	case name == "custom_validator" && f.Check != nil:
		return lua.Return(l, l.NewFunction(func(l *glua.LState) int {
			return lua.Result(l, glua.LTrue, f.Check(converter{}.fromLua(l, l.Get(1), 0)))
		}))
	case plain != "" && plain != schema.Null:
		if v := toLua(l, plain); v != lua.Null() {
			return lua.Return(l, v)
		}
	}
	return lua.Return(l, t.RawGetString(name))
}

package condition

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua/kit"
)

// input is the state of one evaluation. It implements cel.Activation.
type input struct {
	q       *expression.Request
	x       *pdk.Exchange
	plugins Plugins
	fields  map[string]variable
	// values caches the fields that were read. Reading a field does not count toward the cost limit, so
	// a loop must not repeat it.
	values []ref.Val
	// limitErr is set when a field was too large to read.
	limitErr error
	// undecidedErr is set when the country was read on a node that has no data, or a claim before the login.
	undecidedErr error
	// claims is nil until one is read.
	claims *pdk.Claims
}

// ResolveName implements cel.Activation.
func (in *input) ResolveName(name string) (any, bool) {
	v, ok := in.fields[name]
	if !ok {
		return nil, false
	}
	if in.values[v.index] == nil {
		in.values[v.index] = v.get(in)
	}
	return in.values[v.index], true
}

// Parent implements cel.Activation.
func (*input) Parent() cel.Activation { return nil }

type field struct {
	typ *cel.Type
	get func(in *input) ref.Val
}

// fixedField returns a field whose name has no variable part.
func fixedField(name string) (field, bool) {
	switch name {
	case "http.method":
		return stringField(func(in *input) string { return in.q.Method }), true
	case "http.host":
		return stringField(func(in *input) string { return in.q.Host }), true
	case "http.path":
		return stringField(func(in *input) string { return in.q.Path }), true
	case "http.path_segments":
		return field{cel.ListType(cel.StringType), func(in *input) ref.Val {
			return types.NewStringList(types.DefaultTypeAdapter, strings.FieldsFunc(in.q.Path, func(r rune) bool { return r == '/' }))
		}}, true
	case "net.protocol":
		return stringField(func(in *input) string { return in.q.Protocol }), true
	case "net.tls.sni":
		return nullableStringField(func(in *input) string { return in.q.SNI }), true
	case "net.src.ip":
		return stringField(func(in *input) string { return formatIP(in.q.Source) }), true
	case "net.src.port":
		return field{cel.IntType, func(in *input) ref.Val { return types.Int(in.q.Source.Port()) }}, true
	case countryField:
		return field{cel.NullableType(cel.StringType), clientCountry}, true
	case "net.dst.ip":
		return stringField(func(in *input) string { return formatIP(in.q.Destination) }), true
	case "net.dst.port":
		return field{cel.IntType, func(in *input) ref.Val { return types.Int(in.q.Destination.Port()) }}, true
	case "route.id":
		return nullableStringField(func(in *input) string { return orZero(in.x.Route).ID }), true
	case "route.name":
		return nullableStringField(func(in *input) string { return orZero(in.x.Route).Name }), true
	case "route.tags":
		return nullableListField(func(in *input) []string { return orZero(in.x.Route).Tags }), true
	case "service.id":
		return nullableStringField(func(in *input) string { return orZero(in.x.Service).ID }), true
	case "service.name":
		return nullableStringField(func(in *input) string { return orZero(in.x.Service).Name }), true
	case "service.tags":
		return nullableListField(func(in *input) []string { return orZero(in.x.Service).Tags }), true
	case "consumer.id":
		return nullableStringField(func(in *input) string { return orZero(in.x.Consumer).ID }), true
	case "consumer.username":
		return nullableStringField(func(in *input) string { return orZero(in.x.Consumer).Username }), true
	case "consumer.custom_id":
		return nullableStringField(func(in *input) string { return orZero(in.x.Consumer).CustomID }), true
	case "consumer.tags":
		return nullableListField(func(in *input) []string { return orZero(in.x.Consumer).Tags }), true
	case "consumer_group.ids":
		return consumerGroupsField(func(g *entity.ConsumerGroup) string { return g.ID }), true
	case "consumer_group.names":
		return consumerGroupsField(func(g *entity.ConsumerGroup) string { return g.Name }), true
	case "kong.ctx.shared":
		return sharedContextField(func(x *pdk.Exchange) (any, error) { return kit.SharedTable(x) }), true
	case claimsField:
		return allClaimsField(), true
	// No plugin authenticates a principal, so these are always null.
	case "principal.id", "principal.display_name":
		return nullableStringField(func(*input) string { return "" }), true
	case "principal.metadata":
		return field{cel.DynType, func(*input) ref.Val { return types.NullValue }}, true
	}

	return field{}, false
}

// lookupField finds a field by the parts of its name.
func lookupField(path []string) (field, bool) {
	if f, ok := fixedField(strings.Join(path, ".")); ok {
		return f, true
	}
	if len(path) == 3 && path[0] == "plugins" {
		return pluginField(path[1], path[2])
	}

	name := path[len(path)-1]
	switch strings.Join(path[:len(path)-1], ".") {
	case "http.headers":
		return firstValueField(headerValues(name)), true
	case "http.headers_list":
		return nullableListField(headerValues(name)), true
	case "http.queries":
		return firstValueField(queryValues(name)), true
	case "http.queries_list":
		return nullableListField(queryValues(name)), true
	case "kong.ctx.shared":
		return sharedContextField(func(x *pdk.Exchange) (any, error) {
			v, err := kit.SharedValue(x, name)
			if v == nil && err == nil {
				err = fmt.Errorf("%w: %s", errNoKey, name)
			}
			return v, err
		}), true
	case claimsField:
		return claimField(name), true
	case "principal.metadata":
		return field{cel.DynType, func(*input) ref.Val { return types.WrapErr(fmt.Errorf("%w: %s", errNoKey, name)) }}, true
	}
	return field{}, false
}

var errNoKey = errors.New("no such key")

func isError(v ref.Val, target error) bool {
	err, ok := v.(*types.Err)
	return ok && errors.Is(err, target)
}

func orZero[T any](p *T) *T {
	if p == nil {
		return new(T)
	}
	return p
}

const countryField = "net.src.country"

// clientCountry returns null for an address without a country, and an error if the node cannot tell.
func clientCountry(in *input) ref.Val {
	code, err := in.x.Country()
	switch {
	case err != nil:
		in.undecidedErr = err
		return types.WrapErr(err)
	case code == "":
		return types.NullValue
	}
	return types.String(code)
}

func formatIP(a netip.AddrPort) string {
	if !a.IsValid() {
		return ""
	}
	return a.Addr().Unmap().WithZone("").String()
}

func stringField(get func(in *input) string) field {
	return field{cel.StringType, func(in *input) ref.Val { return types.String(get(in)) }}
}

// nullableStringField returns a string field that is null when empty.
func nullableStringField(get func(in *input) string) field {
	return field{cel.NullableType(cel.StringType), func(in *input) ref.Val {
		if s := get(in); s != "" {
			return types.String(s)
		}
		return types.NullValue
	}}
}

// nullableListField returns a list field that is null when empty. Its type is dyn because CEL has no
// nullable lists.
func nullableListField(get func(in *input) []string) field {
	return field{cel.DynType, func(in *input) ref.Val {
		if list := get(in); len(list) > 0 {
			return types.NewStringList(types.DefaultTypeAdapter, list)
		}
		return types.NullValue
	}}
}

// firstValueField returns a field for the first element of a list, which is null if the list is empty.
func firstValueField(get func(in *input) []string) field {
	return field{cel.NullableType(cel.StringType), func(in *input) ref.Val {
		if list := get(in); len(list) > 0 {
			return types.String(list[0])
		}
		return types.NullValue
	}}
}

// headerValues returns a function that reads all values of a request header. Values under a name
// spelled with "_" come last, because a load balancer that overwrites X-Zone may still pass a client's
// X_Zone through.
func headerValues(name string) func(in *input) []string {
	name = pdk.Hyphenate(name)
	return func(in *input) []string {
		if in.q.HostHeader != "" && pdk.EqualFold(name, "host") {
			return []string{in.q.HostHeader}
		}
		if in.q.Header == nil {
			return nil
		}
		list := in.q.Header.Values(nil, name)
		for _, f := range in.q.Header.Fields() {
			if strings.Contains(f.Name, "_") && pdk.EqualFold(pdk.Hyphenate(f.Name), name) {
				list = append(list, f.Value)
			}
		}
		return list
	}
}

// queryValues returns a function that reads all values of a query parameter, including changes by
// earlier plugins.
func queryValues(name string) func(in *input) []string {
	return func(in *input) []string {
		list := slices.Collect(pdk.QueryValues(in.x.Upstream.RawQuery, name))
		for i, escaped := range list {
			list[i] = string(pdk.AppendUnescaped(nil, escaped))
		}
		return list
	}
}

func consumerGroupsField(get func(g *entity.ConsumerGroup) string) field {
	return nullableListField(func(in *input) (list []string) {
		for _, g := range in.x.ConsumerGroups {
			list = append(list, get(g))
		}
		return list
	})
}

func sharedContextField(get func(x *pdk.Exchange) (any, error)) field {
	return field{cel.DynType, func(in *input) ref.Val {
		v, err := get(in.x)
		if errors.Is(err, kit.ErrSharedSize) {
			in.limitErr = err
		}
		if err != nil {
			return types.WrapErr(err)
		}
		return types.DefaultTypeAdapter.NativeToValue(v)
	}}
}

func pluginField(plugin, name string) (field, bool) {
	var get func(s PluginState) (v ref.Val, known bool)
	typ := cel.BoolType
	switch name {
	case "is_matched":
		get = func(s PluginState) (ref.Val, bool) { return types.Bool(s.Matched), s.Configured }
	case "access_has_executed":
		get = func(s PluginState) (ref.Val, bool) { return types.Bool(s.Executed), s.Configured }
	case "priority":
		typ = cel.IntType
		get = func(s PluginState) (ref.Val, bool) { return types.Int(s.Priority), s.Matched }
	default:
		return field{}, false
	}

	return field{cel.NullableType(typ), func(in *input) ref.Val {
		if in.plugins != nil {
			if v, known := get(in.plugins.PluginState(plugin)); known {
				return v
			}
		}
		return types.NullValue
	}}, true
}

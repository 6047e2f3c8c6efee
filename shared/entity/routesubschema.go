package entity

import "github.com/sluice-gateway/sluice/shared/schema"

// routeSubschemas returns the route subschemas by protocol. Related protocols, such as http and https,
// share one, which defines the fields that their routes can match on.
func routeSubschemas(flavor Flavor) map[string]*schema.Schema {
	expressions := flavor == Expressions
	orExpression := func(names ...string) []string {
		if expressions {
			names = append(names, "expression")
		}
		return names
	}

	http := &schema.Schema{Name: "http", Checks: []schema.EntityCheck{
		requireOneOfWhen(
			containsProtocol("https"), orExpression("methods", "hosts", "headers", "paths", "snis"), "must set one of %s when 'protocols' is 'https'",
			containsProtocol("http"), orExpression("methods", "hosts", "headers", "paths"), "must set one of %s when 'protocols' is 'http'",
		),
	}}
	if !expressions {
		http.Fields = forbiddenFields("'http' or 'https'", "sources", "destinations")
	}

	const streams = "'tcp', 'tls', 'tls_passthrough' or 'udp'"
	stream := &schema.Schema{
		Name:   "tcp",
		Fields: forbiddenFields(streams, "methods", "hosts", "paths", "headers"),
		Checks: []schema.EntityCheck{
			requireOneOfWhen(onlyProtocols("tcp", "tls", "udp"), orExpression("sources", "destinations", "snis"),
				"must set one of %s when 'protocols' is 'tcp', 'tls' or 'udp'", nil, nil, ""),
			requireOneOfWhen(onlyProtocols("tls_passthrough"), orExpression("snis"),
				"must set snis when 'protocols' is 'tls_passthrough'", nil, nil, ""),
		},
	}

	const grpcProtocols = "'grpc' or 'grpcs'"
	grpc := &schema.Schema{
		Name: "grpc",
		Fields: append(
			forbiddenFields(grpcProtocols, "methods"),
			schema.Field{
				Name:     "strip_path",
				Type:     schema.Boolean,
				Required: true,
				Default:  false,
				Ne:       schema.Must(true),
				Err:      "cannot set 'strip_path' when 'protocols' is " + grpcProtocols,
			},
		),
		Checks: []schema.EntityCheck{
			requireOneOfWhen(containsProtocol("grpcs"), orExpression("hosts", "headers", "paths", "snis"), "must set one of %s when 'protocols' is 'grpcs'",
				containsProtocol("grpc"), orExpression("hosts", "headers", "paths"), "must set one of %s when 'protocols' is 'grpc'"),
		},
	}
	if !expressions {
		grpc.Fields = append(grpc.Fields, forbiddenFields(grpcProtocols, "sources", "destinations")...)
	}

	webSocket := &schema.Schema{Name: "ws", Checks: []schema.EntityCheck{
		requireOneOfWhen(containsProtocol("wss"), orExpression("hosts", "headers", "paths", "snis"), "must set one of %s when 'protocols' is 'wss'",
			containsProtocol("ws"), orExpression("hosts", "headers", "paths"), "must set one of %s when 'protocols' is 'ws'"),
	}}
	if !expressions {
		webSocket.Fields = forbiddenFields("'ws' or 'wss'", "sources", "destinations")
	}

	return map[string]*schema.Schema{
		"http": http, "https": http,
		"tcp": stream, "tls": stream, "udp": stream, "tls_passthrough": stream,
		"grpc": grpc, "grpcs": grpc,
		"ws": webSocket, "wss": webSocket,
	}
}

// forbiddenFields returns fields that must be null. family lists the protocols for the error message.
func forbiddenFields(family string, names ...string) []schema.Field {
	out := make([]schema.Field, len(names))
	for i, n := range names {
		out[i] = schema.Field{
			Name: n,
			Eq:   schema.Must(nil),
			Err:  "cannot set '" + n + "' when 'protocols' is " + family,
		}
	}
	return out
}

func containsProtocol(protocol string) *schema.Field { return &schema.Field{Contains: protocol} }

func onlyProtocols(protocols ...string) *schema.Field {
	e := schema.OneOf(protocols...)
	return &schema.Field{Elements: &e}
}

func requireOneOfWhen(match *schema.Field, names []string, err string, otherwise *schema.Field, otherNames []string, otherErr string) schema.EntityCheck {
	return schema.EntityCheck{ConditionalAtLeastOneOf: &schema.ConditionalAtLeastOneOf{
		If:               "protocols",
		IfMatch:          *match,
		ThenAtLeastOneOf: names,
		ThenErr:          err,
		ElseMatch:        otherwise,
		ElseAtLeastOneOf: otherNames,
		ElseErr:          otherErr,
		Unless:           []string{"expression"},
	}}
}

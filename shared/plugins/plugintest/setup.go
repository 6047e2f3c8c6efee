package plugintest

// Setup is a plugin's config and what it needs, for the tests that pair plugins with other features. The
// consumers alice, bob and app ($CONSUMER) exist. Besides the placeholders of [Fixture.Expand], configs may
// contain $PEER, and $LDAP_PORT for a directory that accepts every bind.
type Setup struct {
	// Variant tells a plugin's setups apart.
	Variant string
	// Config is the plugin's config, if the defaults are not enough.
	Config JSON
	// With holds the configs of other plugins, by name.
	With map[string]JSON
	// Entities holds entities by kind. Each is a template with the fields .User and .ID, which is
	// rendered for alice and for bob. Equal results are one entity.
	Entities map[string][]JSON
	// Peer is the response of the HTTP server at the address $PEER, and Upstream that of the upstream.
	Peer, Upstream Response
}

// Response holds templates whose data is the *http.Request. A peer may call bodyHas . TEXT once.
type Response struct {
	// Status is 200 if it renders as "".
	Status  string
	Headers map[string]string
	Body    string
}

// Request is a client's request. Its body is JSON.
type Request struct {
	// Method defaults to POST if there is a body, or else to GET. A denial that sets it is not tried
	// over WebSocket or gRPC.
	Method string
	// Path is escaped, and may have a query. The default is /test.Echo/Call. A denial that sets it is not
	// tried over gRPC.
	Path string
	// Headers are templates with the fields .User, .Body, .Now, .Visit (0, then 1) and .N (unique per request).
	// The functions are base64 TEXT, hmac KEY TEXT (SHA-256) and jwt KEY CLAIMS (HS256).
	Headers map[string]string
	Body    string
	// Certificate sends a new client certificate that $CA has issued to the user.
	Certificate bool
}

// Login says how alice and bob log in. They also send the cookies that a first request has set.
type Login struct {
	Setup `yaml:",inline"`

	// Request has the user's credentials. If they can be renewed, it uses .N or .Visit to make fresh ones.
	Request Request
	// Cached is "apart" (the default), "together" or "never".
	Cached string
	// Counted is "apart" (the default), or "together" if the users share a consumer or have no name.
	Counted string
	// Claims has some of access_token.claims for alice. Without it, the login must give her none.
	Claims map[string]string
}

// PerCaller is the setup of a cache or limiter.
type PerCaller struct {
	Setup `yaml:",inline"`

	// Body is the request's body, if it needs one.
	Body string
}

// Denial is a setup that denies one request of alice and allows another.
type Denial struct {
	Setup `yaml:",inline"`

	Denied, Allowed Request
	// Status is the HTTP status of the denial.
	Status int
	// Repeated is true if the request is denied only the second time.
	Repeated bool
	// Refuses lists the kinds of request in which even Allowed is denied: http, grpc, or websocket,
	// in which it has no body.
	Refuses []string
}

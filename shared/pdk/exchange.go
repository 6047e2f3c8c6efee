package pdk

import (
	"crypto/tls"
	"crypto/x509"
	"net/netip"
	"net/textproto"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/shared/entity"
)

// View looks up entities in the configuration that an exchange runs under. It is immutable and safe for
// concurrent use. Once a tunnel or a long response body has begun, the exchange's View keeps only its route, service and
// consumer, and follows the node's configuration for all else. Results are pointers to the entity's typed struct and must not be modified.
type View interface {
	// ByID returns the entity with the given primary key, or nil.
	ByID(def *entity.Def, id string) any
	// ByKey returns the entity whose field has the given value, or nil. The field must be declared
	// unique in the schema or be listed in Def.Indexes.
	ByKey(def *entity.Def, field, value string) any
	// ByForeign returns the entities whose foreign key field refers to id, sorted by ID.
	ByForeign(def *entity.Def, field, id string) []any
	// ConsumerGroups returns the groups of the consumer with the given ID, sorted by name, or nil.
	ConsumerGroups(consumer string) []*entity.ConsumerGroup
}

// Exchange is one HTTP request and its response, or one TCP, TLS or UDP stream; see [Request.IsStream].
// It is valid until its log phase ends.
type Exchange struct {
	// Request is the client's request. Changes to its headers and body are sent to the upstream.
	Request Request
	// Upstream describes where and how the request is proxied. Its method and query are initially those
	// of the client's request. The other fields are set after routing.
	Upstream Upstream
	// Response is the response that will be sent to the client.
	Response Response

	// Route and Service are the matched route and its service. Both are nil if no route matched, and
	// Service is nil for a route without one.
	Route   *entity.Route
	Service *entity.Service

	// Consumer and Credential are set by Authenticate.
	Consumer   *entity.Consumer
	Credential Credential
	// ConsumerGroups are the groups that Consumer belongs to, sorted by name.
	ConsumerGroups []*entity.ConsumerGroup
	// Groups are the group names that an authentication plugin obtained externally, such as from LDAP.
	// nil means that no plugin has looked them up, and an empty list that the caller is in no group.
	Groups []string

	// Captures holds the capture groups of the route's regex path.
	Captures Captures
	// MatchedPrefix is the part of the path that strip_path removes.
	MatchedPrefix string

	// View is the configuration that the exchange runs under. It covers the workspace of Route or,
	// before routing, the default workspace.
	View View
	// Errors holds custom bodies for gateway-generated errors. If it is nil, the defaults are used.
	// For the host.
	Errors *ErrorTemplates
	// Countries backs [Exchange.Country]. It is nil without the setting geoip_database.
	// For the host.
	Countries Countries
	// Workspace is the ID of the route's workspace, or "" for the default workspace. WorkspaceName is
	// its name.
	Workspace, WorkspaceName string
	// DefaultWorkspaceID is the ID that the Admin API shows for the default workspace, or "" if the node does not know it.
	DefaultWorkspaceID string

	// ID is the request ID, as sent in X-Kong-Request-Id: 32 hexadecimal digits.
	ID string

	// Revision is the revision of the configuration that the exchange runs under, or 0 if there is
	// none.
	Revision uint64

	// Start is when the first byte of the request was read. Each of the following timestamps is zero
	// until its event occurs.
	Start         time.Time
	AccessDone    time.Time // the access phase finished
	UpstreamSent  time.Time // the last upstream attempt started
	UpstreamFirst time.Time // the upstream's response headers arrived
	HeaderDone    time.Time // the header filters finished; set only if body filters follow
	Done          time.Time // the last byte was sent to the client

	// Tries lists the upstream attempts in order.
	Tries []Try
	// Source is the origin of the response.
	Source Source
	// Ending records why the exchange was refused or failed.
	Ending Ending

	// Waited is how long a plugin waited for a server that it called instead of the upstream, such as a
	// serverless function, or 0. It is reported as upstream latency rather than gateway latency.
	// For bundled plugins.
	Waited time.Duration
	// Relayed is set by a plugin that ends the exchange with the response of a server that it called
	// instead of the upstream. The gateway then adds itself to the Via header.
	// For bundled plugins.
	Relayed bool
	// Validated, unless it is nil, reports whether a validator's schemas mention a member or parameter. A later
	// plugin that accepts other spellings of a name must not let those bypass the schemas.
	// For bundled plugins.
	Validated func(name string) bool

	// HashCookie is the cookie value that the balancer generated for consistent hashing.
	// HashCookieLine is the Set-Cookie value that sends that cookie to the client.
	// Both are "" if no cookie was generated.
	HashCookie, HashCookieLine string

	// Secrets says what logs, traces and mirrors must not get.
	// For bundled plugins.
	Secrets Secrets

	// Trace holds the exchange's distributed tracing state.
	Trace Trace

	// Certificate is the server certificate for the current TLS handshake. It is nil if no certificate
	// matches the server name, in which case the listener's default is used. It is available only in
	// the Certificate phase, which may replace it.
	Certificate *tls.Certificate
	// Handshake lets the Certificate phase change the TLS handshake in other ways.
	// For bundled plugins.
	Handshake HandshakeOptions

	// Retry overrides the service's retry behavior for this exchange, if it is not nil.
	Retry *RetryPolicy
	// BeforeRetry, if not nil, is called before each retry unless Upstream.Host names an upstream entity.
	// It may change the host, port and timeouts. An error ends the exchange with status 503.
	// For bundled plugins.
	BeforeRetry func(x *Exchange) error
	// Failover, if not nil, can send the request to a different upstream after a failed attempt.
	// For bundled plugins.
	Failover Failover
	// Cache, if not nil, holds a stale response that the upstream call can revalidate.
	// For bundled plugins.
	Cache Cache

	// Serve is set by an access phase that takes the request, and runs as that plugin's phase Serve. It must exit.
	// Until then, the host skips the plugins that only prepare the upstream call.
	// For bundled plugins.
	Serve func(x *Exchange) error

	// Meter counts the request's calls to language models; see llm.SetMeter.
	// For bundled plugins.
	Meter any
	// Authorship tells the operator's text in a prompt from the client's; see llm.AuthorshipOf. It lasts for the access phase.
	// For bundled plugins.
	Authorship any
	// ParsedBody is Request.Buffered as a plugin has parsed it; see llm.ReadRequest. It lasts for the access phase, or until
	// the body is replaced.
	// For bundled plugins.
	ParsedBody any
	// PromptsOnly is set by a prompt plugin that denies access to stored objects. The AI proxies then read no path that
	// the client has chosen.
	// For bundled plugins.
	PromptsOnly bool
	// UncheckedToolMedia is set by a prompt plugin if a tool's result has media that it would refuse in a user's message.
	// The AI proxies then refuse to translate the request, which would move that media into one.
	// For bundled plugins.
	UncheckedToolMedia bool

	// Client reports client disconnects. It is nil if they cannot be detected, and in a copy made by
	// Detach.
	Client Client

	// Text is an arena for building strings that live as long as the exchange, without allocating.
	Text Arena

	// Kept holds the host's own data, and plugins must use [Exchange.Host] instead. Reset does not clear
	// it, so the host can reuse the data for the next request.
	// For the host.
	Kept any

	// PartHeaders holds the part headers of the multipart body that a plugin decoded last, keyed by
	// field name.
	// For bundled plugins.
	PartHeaders map[string][]textproto.MIMEHeader

	// Script is the per-exchange state of the Lua runtime; see shared/runtimes/lua/kit.
	// For bundled plugins.
	Script any

	// streamRefused is set by RefuseStream.
	streamRefused bool
	trial         trialState
	// notes is nil unless an operator traces the request.
	notes *[]string
	// ruleMatches is what RuleMatches returns.
	ruleMatches []RuleMatch
	// nextReason is the text that WithReason set for the next exit.
	nextReason string
	// nextConfigured is set by AsConfigured for the next exit.
	nextConfigured bool

	// forwarded is what Forwarded returns. It is valid if hasForwarded is set.
	forwarded    Forwarded
	hasForwarded bool

	// upstreamHeader is the copy made by SaveUpstreamHeader. It is valid if hasUpstreamHeader is set.
	hasUpstreamHeader bool
	upstreamHeader    Header

	// upstreamLength is what UpstreamLength returns.
	upstreamLength atomic.Int64

	// configuredHeader is what ConfiguredHeader returns.
	configuredHeader Header
	// hiddenHeader is what HiddenHeader returns.
	hiddenHeader Header
	// hiddenArgs names the arguments that HideQueryArg has removed.
	hiddenArgs []string

	host       Host
	exited     bool
	caller     caller
	memory     memoryState
	logEdits   []LogEdit
	onConsumer func(x *Exchange)
	slots      []any
	releasers  []Releaser
}

// Source is the origin of a response.
type Source uint8

// Response origins. SourceNone means that there is no response yet.
const (
	SourceNone     Source = iota
	SourceExit            // a plugin ended the exchange
	SourceError           // the gateway generated an error
	SourceUpstream        // the upstream service sent it, or it is a cached upstream response
)

// Credential identifies the credential that a request was authenticated with. The zero value means
// none.
type Credential struct {
	// ID is the ID of the credential entity.
	// ConsumerID is the ID of the consumer that owns the credential.
	ID, ConsumerID string
	// Authority identifies the provider within which ID is unique, such as a token's issuer. It is "" if
	// ID is unique by itself. It is part of the keys of counters, so it must not be a secret.
	Authority string
	// Key is the credential's public identifier, such as a username or key ID. It is sent upstream as
	// X-Credential-Identifier.
	Key string
	// Token is the raw token that the client presented, such as a JWT, for use by later plugins.
	Token string
	// Secret is the password or token that the client presented, if a [RevocableCredential] needs it.
	// It must not be logged or passed on.
	Secret string
	// Entity is the plugin's typed credential entity, which is exposed to Lua and other runtimes. It is
	// nil for a credential that is not an entity.
	Entity any
}

// Try records one attempt to proxy the request to a target.
type Try struct {
	// Address is the target's ip:port, and Host is the name that was resolved to it.
	Address string
	Host    string
	// Start is when the target was selected.
	Start time.Time
	// Latency is the time spent selecting the target.
	Latency time.Duration
	// Connect is the time spent establishing a connection, or 0 if one was reused.
	Connect time.Duration
	// Err is "" on success, or the kind of failure, such as "connect", "tls", "timeout" or "status".
	// Code is the attempt's HTTP status code.
	Err  string
	Code int
	// Reason describes why the target sent no response, such as "connect: connection refused".
	Reason string
}

// UpstreamLength counts the bytes of the upstream's response body that were read, including chunked framing.
// Only the host changes it, possibly while it reads ahead in another goroutine.
//
// For the host.
func (x *Exchange) UpstreamLength() *atomic.Int64 { return &x.upstreamLength }

// TryFailed reports whether the attempt at index try in Tries counts as failed. As in Kong, that
// includes the last attempt if it got a 5xx response and no retries were left.
//
// For bundled plugins.
func (x *Exchange) TryFailed(try int) bool {
	t := &x.Tries[try]
	if t.Err != "" || t.Code < 500 || try < len(x.Tries)-1 {
		return t.Err != ""
	}
	retries := x.Upstream.Retries
	if !x.Upstream.HasRetries && x.Service != nil {
		retries = x.Service.Retries
	}
	return try >= retries
}

// Captures holds the capture groups of a regex path. Values[0] is the whole match. Names is parallel to
// Values, with "" for unnamed groups.
type Captures struct {
	Names  []string
	Values []string
	// Absent has bit i set if group i did not participate in the match, which distinguishes it from a
	// group that matched the empty string. It covers the first 64 groups.
	Absent uint64
}

// Has reports whether group i exists and participated in the match.
func (c *Captures) Has(i int) bool { return i < len(c.Values) && c.Absent>>i&1 == 0 }

// ByName returns the value of a named group, or "".
func (c *Captures) ByName(name string) string {
	for i, n := range c.Names {
		if n == name && i < len(c.Values) {
			return c.Values[i]
		}
	}
	return ""
}

// Request is the request received from the client.
type Request struct {
	// Method is the request method, in the letter case that the client used.
	Method string
	// SentMethod is "", except while a guard judges the request as a backend could read it. Method may then differ, as GET does from HEAD.
	SentMethod string
	// Scheme is the scheme of the client's connection: http or https, or tcp, tls or udp for a stream.
	// See also ForwardedProto.
	Scheme string
	// Host is the Host header or :authority as sent, including any port.
	Host string
	// RawPath is the path as sent, without the query. Path is its normalized form: dot segments are
	// resolved, repeated slashes are merged, and escapes of non-reserved characters are decoded. Path
	// may therefore contain line breaks.
	RawPath, Path string
	// RawQuery is the encoded query, without the leading "?". HasQuery distinguishes "/p?" from "/p".
	RawQuery string
	HasQuery bool
	// ReceivedURI is the path and query as sent, if the rewrite phase has changed the query; otherwise "".
	ReceivedURI string
	// Proto is the HTTP version times ten: 10, 11, 20 or 30.
	Proto int
	// WebSocket reports whether the request is an HTTP/2 stream that opens a WebSocket (RFC 8441).
	// Plugins see it as a GET with Upgrade, as in HTTP/1.1.
	WebSocket bool
	// AnyUpgrade is set if the route passes on upgrades to protocols other than WebSocket.
	AnyUpgrade bool
	// SNI is the server name in the TLS handshake, or "".
	SNI string
	// TLSVersion and TLSCipher are the crypto/tls constants for the connection, or 0 without TLS.
	TLSVersion, TLSCipher uint16
	// ClientChain is the certificate chain that the client presented, leaf first, or nil.
	// ClientVerified reports whether a trusted CA signed it.
	ClientChain    []*x509.Certificate
	ClientVerified bool

	// Header holds the request headers, except Host.
	Header Header
	// RawHeader is the request line and headers as received over HTTP/1, including the blank line;
	// otherwise "".
	RawHeader string
	// logHeader is the copy of Header made by SaveLogHeader. It is valid if hasLogHeader is set.
	logHeader    Header
	hasLogHeader bool
	// Bytes is the size of the request as received, including headers and body.
	Bytes int64

	// ContentLength is the length of the body: 0 if there is none, and -1 if it is unknown (chunked).
	ContentLength int64
	// Body streams the request body. It is nil if there is none.
	Body Body
	// Buffered is the complete body after BufferBody or SetBody. Body is then nil, and ContentLength is
	// len(Buffered).
	Buffered []byte
	// Replaced reports whether a plugin set Buffered with SetBody. BufferBody's limit does not apply to
	// such a body.
	Replaced bool
	// Transcoded is the client's JSON if a plugin has replaced it by a gRPC message, or nil. It lasts for the access phase.
	// For bundled plugins.
	Transcoded []byte
	// Trailer holds the trailers of a chunked or HTTP/2 body. It is complete once Body has returned
	// io.EOF.
	Trailer Header

	// Peer is the remote address of the connection.
	// Client is the real client address, which differs from Peer behind a trusted proxy.
	// Local is the local address of the connection.
	Peer, Client, Local netip.AddrPort
	// Disputed has the addresses in X-Real-IP and X-Forwarded-For if [Request.IsClientDisputed].
	// For the host.
	Disputed [2]netip.Addr
	// Port is the port that clients connect to. It is the port of Local, translated by the port_maps
	// setting.
	Port int
	// ProxyHeader is the connection's PROXY header, whoever sent it. It is nil unless that names a TCP client.
	ProxyHeader *ProxyHeader
	// PrivatePools belongs to the client's connection. It is nil for a request without one.
	// For the host.
	PrivatePools *PrivatePools
	// ViaTCPProxy reports whether Peer is a trusted load balancer that passes on the bytes of ProxyHeader.Source.
	ViaTCPProxy bool
	// Trusted reports whether the X-Forwarded-* headers count, because [Request.Sender] is in trusted_ips.
	Trusted bool
	// IsClientGuessed reports whether Client or Disputed comes from headers that no setting names.
	// For the host.
	IsClientGuessed bool

	// ForwardedProto, ForwardedHost and ForwardedPort describe the client's original request. They come
	// from the headers of a trusted proxy, or otherwise from this request.
	ForwardedProto, ForwardedHost string
	ForwardedPort                 int
}

// IsStream reports whether the exchange is a TCP, TLS or UDP stream rather than an HTTP request. A
// stream has no headers or body. Its Request.Bytes and Response.Bytes count the bytes received from and
// sent to the client.
func (q *Request) IsStream() bool {
	switch q.Scheme {
	case "tcp", "tls", "udp":
		return true
	}
	return false
}

// IsCORSPreflight reports whether a browser sent the request to ask if it may send one to another origin.
func (q *Request) IsCORSPreflight() bool {
	return q.Method == "OPTIONS" && q.Header.Has("Origin") && q.Header.Has("Access-Control-Request-Method")
}

// OpensWebSocket reports whether the request is a WebSocket handshake, in any HTTP version. Plugins do not
// see the messages that follow it.
func (q *Request) OpensWebSocket() bool {
	if q.WebSocket {
		return true
	}
	return q.Proto == 11 && EqualFold(q.Header.Get("Upgrade"), "websocket") && q.Header.HasToken("Connection", "upgrade")
}

// Body is a request or response body. Only one goroutine may read it.
type Body interface {
	// Read implements io.Reader. A timeout or connection reset returns an error other than io.EOF.
	Read(p []byte) (int, error)
}

// Upstream describes where and how a request is proxied.
type Upstream struct {
	// Scheme is http, https, grpc or grpcs, or tcp, tls or udp for a stream.
	Scheme string
	// Host and Port select the target. Host is the name of an upstream entity, a DNS name or an IP
	// address.
	Host string
	Port int
	// HostHeader is the Host header sent to the target. If it is "", the balancer chooses one.
	HostHeader string
	// OpenHost is a HostHeader that the client could choose freely, or "". A certificate for it does not identify the
	// target: whoever can intercept the connection could choose a name for which they have a public certificate.
	// For bundled plugins.
	OpenHost string
	// Method, Path, RawQuery and HasQuery form the upstream request line. Path must be escaped and
	// start with "/".
	Method   string
	Path     string
	RawQuery string
	HasQuery bool
	// ConnectTimeout, WriteTimeout and ReadTimeout override the service's timeouts if they are not 0.
	// Retries overrides the service's retries if HasRetries is set.
	ConnectTimeout, WriteTimeout, ReadTimeout time.Duration
	Retries                                   int
	HasRetries                                bool
	// TLSVerify and TLSVerifyDepth override the service's settings if they are not nil.
	TLSVerify      *bool
	TLSVerifyDepth *int
	// TLSCertificate overrides the client certificate, and TLSRoots the trusted CAs, if they are not nil.
	TLSCertificate *tls.Certificate
	TLSRoots       []*x509.Certificate
	// BufferResponse makes the gateway read the whole response body into Response.Buffered before the
	// header filters run. Set it before the upstream is called. The gateway clears it and streams the
	// body for gRPC, and for bodies larger than MaxBufferedResponse.
	BufferResponse bool
	// FixedPath is the start of a rewritten Path that no client can choose, or "" if that is unknown. For example, it is
	// "/img/" for the template "/img/$(uri_captures.name)".
	// For bundled plugins.
	FixedPath string
	// SavesHeader makes the gateway keep the response headers for [Exchange.UpstreamHeader].
	// For bundled plugins.
	SavesHeader bool
	// DropsBody lets the gateway free the request body while it streams the response, unless a log or a filter may read it.
	// For bundled plugins.
	DropsBody bool
}

// HostName returns host without its port. An IPv6 address keeps its brackets.
func HostName(host string) string {
	if strings.IndexByte(host, ':') < 0 { // faster than searching backward
		return host
	}
	if i := strings.LastIndexByte(host, ':'); i > strings.LastIndexByte(host, ']') {
		return host[:i]
	}
	return host
}

// Protocol returns the HTTP version as written in a request line, such as "HTTP/1.1".
func (q *Request) Protocol() string {
	switch q.Proto {
	case 10:
		return "HTTP/1.0"
	case 20:
		return "HTTP/2.0"
	case 30:
		return "HTTP/3.0"
	}
	return "HTTP/1.1"
}

// MaxBufferedResponse is the largest response body, in bytes, that is buffered for
// Upstream.BufferResponse.
const MaxBufferedResponse = 16 << 20

// Response is the response sent to the client.
type Response struct {
	Status int
	Header Header
	// ContentLength is the length of the body, or -1 if it is unknown.
	ContentLength int64
	// Body streams the response body. If it is nil, Buffered is the body.
	Body Body
	// Buffered holds the whole body if an Exit method set it or the upstream's response was buffered.
	Buffered []byte
	// Trailer holds the response trailers. For an upstream response, it is complete once Body has
	// returned io.EOF.
	Trailer Header
	// UpstreamStatus is the status that the upstream sent, or 0 if it was not called.
	UpstreamStatus int
	// Private reports whether the upstream's response came by a connection of a [PrivatePool].
	Private bool
	// Personal is set by a plugin that adds one user's credential or identity. Shared caches must then not store the response.
	// For bundled plugins.
	Personal bool
	// Reason is the upstream's reason phrase. It is forwarded if Status still equals UpstreamStatus;
	// otherwise the standard phrase is sent.
	Reason string
	// Sent is the number of body bytes written to the client.
	// HeadSent reports whether the status and headers have been written.
	Sent     int64
	HeadSent bool
	// Bytes is the size of the response as written, including headers, body and framing.
	Bytes int64
	// KeepAlive reports whether the client's connection stays open. It is set when the headers are
	// written.
	KeepAlive bool
}

// Slot returns a pointer to the per-exchange state at index i, which must come from Env.Slot. Plugins
// use it to pass state between phases. The state is nil at the start of each exchange.
func (x *Exchange) Slot(i int) *any {
	for len(x.slots) <= i {
		x.slots = append(x.slots, nil)
	}
	return &x.slots[i]
}

// Exited reports whether a plugin has ended the exchange.
func (x *Exchange) Exited() bool { return x.exited }

// Authenticate sets the exchange's consumer and credential, and makes the host select the plugin
// configs that apply to that consumer. consumer may be nil for a credential without one.
func (x *Exchange) Authenticate(consumer *entity.Consumer, credential Credential) {
	if x.Credential != (Credential{}) {
		x.keepCaller()
	}
	x.Consumer = consumer
	x.Credential = credential
	x.ConsumerGroups = nil
	if consumer != nil && x.View != nil {
		x.ConsumerGroups = x.View.ConsumerGroups(consumer.ID)
	}
	if x.onConsumer != nil {
		x.onConsumer(x)
	}
}

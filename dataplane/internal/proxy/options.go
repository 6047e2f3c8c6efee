package proxy

import (
	"net/netip"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/dataplane/internal/metering/counters"
	"github.com/sluice-gateway/sluice/dataplane/internal/metering/usage"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/headers"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/respond"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/shared/base/budget"
	"github.com/sluice-gateway/sluice/shared/base/connlimit"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/process/accesslog"
)

// Options configures a Proxy.
type Options struct {
	// Plan returns the current plan, which is the compiled configuration.
	Plan func() *plan.Plan
	// Balancer resolves service hosts that do not name an upstream entity.
	Balancer  *balancer.Balancer
	Transport *transport.Transport
	// Product is the name used in the Server and Via headers, such as "sluice/0.1.0".
	Product string

	// TrustedIPs are the peers whose X-Forwarded-* headers are trusted.
	// TrustUnix also trusts peers on Unix sockets.
	// RealIPHeader is the header in which a trusted peer passes the client address; "" means X-Real-IP or X-Forwarded-For.
	// RealIPRecursive selects the last untrusted address in that header instead of the last address.
	TrustedIPs      []netip.Prefix
	TrustUnix       bool
	RealIPHeader    string
	RealIPRecursive bool
	// TrustProxiedHeaders says that a peer that sends a PROXY header also writes the HTTP headers.
	TrustProxiedHeaders bool
	// Countries finds the countries of clients. It is nil without geoip_database.
	Countries pdk.Countries
	// Ports maps listener ports to the ports that clients connect to. Unlisted ports map to themselves.
	Ports map[uint16]uint16
	// Tracing selects the instrumentations. TraceRate is the fraction of traces to sample.
	Tracing   pdk.Instrument
	TraceRate float64
	// TraceOnDemand limits Tracing to the requests whose spans a plugin exports.
	TraceOnDemand bool
	// Headers selects the headers that the gateway adds to responses.
	Headers    headers.Enabled
	UpstreamID bool // send X-Kong-Request-Id to the upstream
	// AltSvc is the Alt-Svc header that advertises HTTP/3 to TLS clients, or "" for none.
	AltSvc     string
	AllowDebug bool
	// RequestDebug enables X-Kong-Request-Debug timing output for loopback clients and for clients that
	// send DebugToken. An empty DebugToken allows loopback clients only.
	RequestDebug bool
	DebugToken   string
	ErrorType    pdk.ErrorType
	Errors       *pdk.ErrorTemplates  // custom error bodies; nil uses the defaults
	MaxBody      int64                // request body limit in bytes; 0 means no limit
	Compression  *respond.Compression // nil disables compression
	Charset      string               // added to text content types that have no charset; "" means UTF-8, "off" disables
	AccessLog    *accesslog.Log
	StreamLog    *accesslog.Log // access log for streams
	Counters     *counters.Set  // nil disables traffic metrics
	Usage        *usage.Meter   // nil disables the counts per consumer
	Memory       *budget.Budget // memory budget for bodies; nil means no limit
	MaxMirrors   int            // mirrored requests in flight; the default and maximum is 1024
	// Clients limits the client connections. It may be nil.
	Clients *connlimit.Limiter
	// KeepRevoked lets open requests and tunnels outlive their consumer and credential.
	KeepRevoked bool
	// Recent receives refused, failed and slow requests; nil keeps none. A request is slow if its response
	// begins after SlowRequest; 0 means never.
	Recent      *requestlog.Buffer
	SlowRequest time.Duration
	Logger      hclog.Logger
}

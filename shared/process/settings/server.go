package settings

import (
	"cmp"
	"crypto/tls"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// Server is one of the server blocks of Kong's nginx configuration.
type Server uint8

// Server values, each with the setting that holds its listen addresses.
const (
	ProxyServer   Server = iota // proxy_listen
	StreamServer                // stream_listen
	AdminServer                 // admin_listen
	StatusServer                // status_listen
	GUIServer                   // admin_gui_listen
	ClusterServer               // cluster_listen
)

// serverBlocks lists the blocks that a server inherits from, innermost first.
var serverBlocks = [...][]string{
	ProxyServer: {"location", "proxy", "http"}, StreamServer: {"sproxy", "stream"},
	AdminServer: {"admin", "http"}, StatusServer: {"status", "http"}, GUIServer: {"http"}, ClusterServer: {"http"},
}

var serverListeners = [...]string{
	ProxyServer: "proxy_listen", StreamServer: "stream_listen", AdminServer: "admin_listen",
	StatusServer: "status_listen", GUIServer: "admin_gui_listen", ClusterServer: "cluster_listen",
}

// ServerBlock holds the nginx directives that apply to one server.
type ServerBlock struct {
	Listeners  []Listener
	Access     AccessRules
	RealIP     RealIP
	Clients    ClientCertificates
	AddHeaders []AddedHeader
	// MinTLS and MaxTLS are the TLS versions accepted from clients.
	MinTLS, MaxTLS uint16
	// GRPC applies to grpc and grpcs services, and Proxy to all others.
	Proxy, GRPC Upstreams
}

// Network is a range of IP addresses, or all Unix sockets.
type Network struct {
	Prefix netip.Prefix
	Unix   bool
}

// Contains reports whether a is in the network. The zero address stands for a Unix socket.
func (n *Network) Contains(a netip.Addr) bool {
	if !a.IsValid() {
		return n.Unix
	}
	return n.Prefix.Contains(a.Unmap().WithZone(""))
}

// AccessRule is an allow or deny directive.
type AccessRule struct {
	Network Network
	// All makes the rule match every client, regardless of Network.
	// Deny is true for a deny rule and false for an allow rule.
	All, Deny bool
}

// AccessRules are checked in order.
type AccessRules []AccessRule

// Allows applies the first rule that matches a client; without one, the client is allowed.
// The zero address stands for a Unix socket.
func (rules AccessRules) Allows(client netip.Addr) bool {
	for i := range rules {
		if r := &rules[i]; r.All || r.Network.Contains(client) {
			return !r.Deny
		}
	}
	return true
}

// RealIP specifies which peers may supply the client's address, and in which header.
type RealIP struct {
	From      []Network
	Header    string
	Recursive bool
}

// ClientCertificates holds ssl_verify_client and the related directives.
type ClientCertificates struct {
	Mode tls.ClientAuthType
	// Setting names the setting that Mode came from, or is "" for the default.
	Setting string
	// CAs and Trusted both verify client certificates, but only CAs is advertised to clients.
	// CRL holds the certificate revocation lists.
	CAs, Trusted, CRL PEMFile
	// Depth is the maximum number of intermediate CAs.
	Depth int
}

// PEMFile is PEM data that a directive names. The zero value is unset.
type PEMFile struct {
	Setting      string
	text, prefix string
}

// Read returns the data, nil if it is unset. A relative path is looked up in the prefix, as in
// nginx, and then in the working directory.
func (f PEMFile) Read() ([]byte, error) {
	parts := []string{f.text}
	if f.text == "" || !strings.Contains(f.text, pemBegin) {
		parts = splitCommaList(f.text)
	}
	var all []byte
	for _, part := range parts {
		data, err := readPEM(f.Setting, cmp.Or(findInPrefix(f.prefix, part), part))
		if err != nil {
			return nil, err
		}
		all = append(append(all, data...), '\n')
	}
	return all, nil
}

// AddedHeader is an add_header directive. Value may contain nginx variables.
type AddedHeader struct {
	Setting, Name, Value string
	// Always adds the header regardless of the response status.
	Always bool
}

// Upstreams holds the directives about upstream calls.
type Upstreams struct {
	HideHeaders []string
	RetryOn     RetryConditions
	// Tries is the maximum number of attempts, or 0 for no limit.
	// RetryWithin is the time after the first attempt during which a retry may start, or 0 for no
	// limit.
	Tries       int
	RetryWithin time.Duration
}

// RetryConditions are the arguments of proxy_next_upstream.
type RetryConditions struct {
	Error, Timeout, InvalidHeader, NonIdempotent bool
	Statuses                                     []int
}

// DefaultUpstreams returns nginx's defaults.
func DefaultUpstreams() Upstreams {
	return Upstreams{RetryOn: RetryConditions{Error: true, Timeout: true}}
}

// suiteVersions are the TLS versions that a value of ssl_cipher_suite implies.
var suiteVersions = map[string][2]uint16{
	"modern": {tls.VersionTLS13, tls.VersionTLS13}, "old": {tls.VersionTLS10, tls.VersionTLS13}, "fips": {tls.VersionTLS12, tls.VersionTLS13},
}

// Server returns the directives of a server. As in nginx, a block inherits a directive only if it
// has none of that name itself; allow and deny count as one name.
func (s *Settings) Server(server Server) *ServerBlock {
	b := &ServerBlock{Clients: ClientCertificates{Depth: 1}, Proxy: DefaultUpstreams(), GRPC: DefaultUpstreams()}
	b.MinTLS, b.MaxTLS, _ = tlsVersions(strings.Fields(s.protocols)) // Load has checked it
	b.Listeners = s.Listeners(serverListeners[server])

	from := map[string]string{} // maps each directive name to the block that set it
	if server == ProxyServer || server == StreamServer {
		// Kong writes trusted_ips as set_real_ip_from directives of the server.
		for _, text := range s.List("trusted_ips") {
			if peer, err := parseNetwork(text); err == nil {
				b.RealIP.From = append(b.RealIP.From, peer)
			}
		}
	}

	for _, block := range serverBlocks[server] {
		outer := block == "http" || block == "stream"
		if outer && len(b.RealIP.From) > 0 {
			from["set_real_ip_from"] = "server"
		}
		for _, d := range s.directives[block] {
			name := strings.Replace(d.Name, "deny", "allow", 1)
			// Skip a directive that an inner block has already set. The exception is the server block's
			// set_real_ip_from, which nginx applies before it chooses a location.
			inner, set := from[name]
			overridden := set && inner != block
			if overridden && (outer || name != "set_real_ip_from") {
				continue
			}
			from[name] = block
			_ = serverDirective(block, d.Name).apply(b, d) // Load has checked it
		}
	}

	if server == ProxyServer {
		b.RealIP.Header = s.String("real_ip_header")
		b.RealIP.Recursive = s.Bool("real_ip_recursive")
	}
	if server == GUIServer && s.guiFollowsAdmin() {
		// The operator did not configure these addresses, so they admit only the clients that the Admin API admits.
		admin := s.Server(AdminServer)
		b.Access = admin.Access
		b.RealIP = admin.RealIP
	}

	// As in Kong, the cipher suite's TLS versions override those of the outer block.
	if versions, ok := suiteVersions[s.String("ssl_cipher_suite")]; ok && slices.Contains([]string{"", "http", "stream"}, from["ssl_protocols"]) {
		b.MinTLS = versions[0]
		b.MaxTLS = versions[1]
	}
	for _, f := range []*PEMFile{&b.Clients.CAs, &b.Clients.Trusted, &b.Clients.CRL} {
		f.prefix = s.nginxPrefix
	}
	return b
}

// Reread loads the settings again from the same sources, with the files that they include. The
// listeners and the prefix stay those of s, because a running process cannot change them.
func (s *Settings) Reread() (*Settings, error) {
	l, err := load(s.options, s)
	if err != nil {
		return nil, err
	}
	return &l.Settings, nil
}

// ClusterMTLS returns cluster_mtls as "shared" or "pki", and whether the common names of data
// planes are checked.
func (s *Settings) ClusterMTLS() (mode string, checkNames bool) {
	mode, checkNames = strings.CutSuffix(s.String("cluster_mtls"), "_check_cn")
	return mode, checkNames || (mode == "pki" && s.IsSet("cluster_allowed_common_names"))
}

package settings

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// directiveSpec is an nginx directive whose value can differ between servers.
type directiveSpec struct {
	name string
	// blocks lists the blocks in which nginx allows the directive, separated by spaces.
	blocks string
	// repeats is set for a directive that may appear several times in a block.
	repeats     bool
	apply       func(b *ServerBlock, d *directive) error
	description string
}

// These constants list the nginx blocks in which a directive may appear. In each plane, the directive's
// setting is named after the first listed block that the plane has.
const (
	inRequests = "proxy admin http location status"
	inAll      = inRequests + " stream sproxy"
	inTLS      = "proxy admin http status stream sproxy"
	inProxy    = "proxy http location"
	inProxies  = inProxy + " stream sproxy"
)

var directiveSpecs = []directiveSpec{
	{"include", inAll + " main events upstream supstream", true, nil, "File or pattern with further nginx directives for the block, relative to the prefix."},
	{"allow", inAll, true, addAccessRule, "Admits clients from an IP address, a CIDR range, unix: or all. The first matching allow or deny rule applies."},
	{"deny", inAll, true, addAccessRule, "Refuses clients from an IP address, a CIDR range, unix: or all. Requests get 403, and streams are closed."},
	{
		"set_real_ip_from", inAll, true, addRealIPPeer,
		"Peer that may name the client's IP address. Unlike with trusted_ips, its X-Forwarded-* headers are not trusted.",
	},
	{
		"real_ip_header", inRequests, false, setField(parseText, func(b *ServerBlock) *string { return &b.RealIP.Header }),
		"Header in which a peer in set_real_ip_from sends the client's IP address. Unset, it is X-Real-IP or X-Forwarded-For, as for the proxy.",
	},
	{
		"real_ip_recursive", inRequests, false, setField(parseBool, func(b *ServerBlock) *bool { return &b.RealIP.Recursive }),
		"Use the last address in real_ip_header that is not in set_real_ip_from: on or off.",
	},
	{"ssl_verify_client", inTLS, false, setVerifyClient, "Client certificate (mTLS) mode of ssl addresses: off, optional_no_ca, optional or on."},
	{
		"ssl_client_certificate", inTLS, false, setPEMFile(func(c *ClientCertificates) *PEMFile { return &c.CAs }),
		"CAs that verify client certificates and are named to clients.",
	},
	{
		"ssl_trusted_certificate", inTLS, false, setPEMFile(func(c *ClientCertificates) *PEMFile { return &c.Trusted }),
		"Further CAs that verify client certificates but are not named to clients.",
	},
	{
		"ssl_crl", inTLS, false, setPEMFile(func(c *ClientCertificates) *PEMFile { return &c.CRL }),
		"Revocation lists for client certificates. Every CA of a chain needs a current one.",
	},
	{
		"ssl_verify_depth", inTLS, false, setField(parseCount, func(b *ServerBlock) *int { return &b.Clients.Depth }),
		"Maximum number of intermediate CAs above a client certificate. Defaults to 1.",
	},
	{"ssl_protocols", inTLS, false, setProtocols, "TLS versions accepted from clients, separated by spaces. Defaults to ssl_protocols."},
	{
		"add_header", inRequests, true, addHeader,
		"Response header to add, as a name, a value that may contain variables, and optionally always to cover error responses.",
	},
	{"proxy_hide_header", inProxy, true, hideHeader, "Header to remove from upstream responses."},
	{"grpc_hide_header", inProxy, true, hideHeader, "Like proxy_hide_header, for grpc and grpcs services."},
	{
		"proxy_next_upstream",
		inProxies,
		false,
		setRetryConditions,
		"When a request is retried: off, or any of error, timeout, invalid_header, non_idempotent and statuses such as http_502. Defaults to error timeout. For streams, on or off.",
	},
	{"proxy_next_upstream_tries", inProxies, false, setRetryTries, "Maximum number of attempts, whatever the service's retries; 0 is unlimited."},
	{"proxy_next_upstream_timeout", inProxies, false, setRetryTimeout, "Time after the first attempt in which another may begin; 0 is unlimited."},
	{"grpc_next_upstream", inProxy, false, setRetryConditions, "Like proxy_next_upstream, for grpc and grpcs services."},
	{"grpc_next_upstream_tries", inProxy, false, setRetryTries, "Like proxy_next_upstream_tries, for grpc and grpcs services."},
	{"grpc_next_upstream_timeout", inProxy, false, setRetryTimeout, "Like proxy_next_upstream_timeout, for grpc and grpcs services."},
}

// serverDirective returns the spec of the named directive, or nil if the directive is unsupported in
// that block.
func serverDirective(block, name string) *directiveSpec {
	for i := range directiveSpecs {
		if spec := &directiveSpecs[i]; spec.name == name && slices.Contains(strings.Fields(spec.blocks), block) {
			return spec
		}
	}
	return nil
}

// appendDirectiveKeys appends a Key to table for each directive in directiveSpecs and each plane. It skips
// setting names that table already has.
func appendDirectiveKeys(table []Key) []Key {
	for _, spec := range directiveSpecs {
		for _, plane := range []Plane{ControlPlane, DataPlane} {
			var names []string
			for block := range strings.FieldsSeq(spec.blocks) {
				name := "nginx_" + block + "_" + spec.name
				taken := slices.ContainsFunc(table, func(k Key) bool { return k.Planes&plane != 0 && (k.Name == name || slices.Contains(k.Also, name)) })
				if !taken && nginxBlocks[block].planes&planesOfDirective(spec.name)&plane != 0 {
					names = append(names, name)
				}
			}
			if len(names) > 0 {
				table = append(table, Key{Name: names[0], Also: names[1:], Kind: Directive, Planes: plane, Description: spec.description})
			}
		}
	}
	return table
}

// parseSingleArg parses the only argument of a directive.
func parseSingleArg[T any](d *directive, parse func(string) (T, error)) (v T, err error) {
	if len(d.Args) != 1 {
		return v, errors.New("expected one value; separate directives with a semicolon")
	}
	if v, err = parse(d.Args[0]); err != nil {
		err = fmt.Errorf("%q: %w", d.Args[0], err)
	}
	return v, err
}

// setField returns the handler of a directive that sets one field.
func setField[T any](parse func(string) (T, error), field func(*ServerBlock) *T) func(*ServerBlock, *directive) error {
	return func(b *ServerBlock, d *directive) (err error) {
		*field(b), err = parseSingleArg(d, parse)
		return err
	}
}

// setPEMFile returns the handler of a directive that names PEM data.
func setPEMFile(field func(*ClientCertificates) *PEMFile) func(*ServerBlock, *directive) error {
	return func(b *ServerBlock, d *directive) error {
		*field(&b.Clients) = PEMFile{Setting: d.key(), text: strings.Join(d.Args, " ")}
		return nil
	}
}

func parseText(text string) (string, error) { return text, nil }

func parseCount(text string) (int, error) { return parseInt(&Key{Max: 1 << 30}, text) }

func parseNetwork(text string) (Network, error) {
	if text == "unix:" {
		return Network{Unix: true}, nil
	}
	if a, err := netip.ParseAddr(text); err == nil && a.Zone() == "" {
		return Network{Prefix: netip.PrefixFrom(a.Unmap(), a.Unmap().BitLen())}, nil
	}
	p, err := netip.ParsePrefix(text)
	if err != nil {
		return Network{}, errors.New("expected an IP address, a CIDR range or unix: (for Unix sockets)")
	}
	if p.Addr().Is4In6() && p.Bits() >= 96 {
		p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-96)
	}
	return Network{Prefix: p.Masked()}, nil
}

func addAccessRule(b *ServerBlock, d *directive) (err error) {
	rule := AccessRule{Deny: d.Name == "deny", All: slices.Equal(d.Args, []string{"all"})}
	if !rule.All {
		rule.Network, err = parseSingleArg(d, parseNetwork)
	}
	b.Access = append(b.Access, rule)
	return err
}

func addRealIPPeer(b *ServerBlock, d *directive) error {
	peer, err := parseSingleArg(d, parseNetwork)
	b.RealIP.From = append(b.RealIP.From, peer)
	return err
}

func setVerifyClient(b *ServerBlock, d *directive) (err error) {
	b.Clients.Setting = d.key()
	b.Clients.Mode, err = parseSingleArg(d, func(text string) (tls.ClientAuthType, error) {
		mode, ok := map[string]tls.ClientAuthType{
			"off": tls.NoClientCert, "optional_no_ca": tls.RequestClientCert, "optional": tls.VerifyClientCertIfGiven, "on": tls.RequireAndVerifyClientCert,
		}[strings.ToLower(text)]
		if !ok {
			return 0, errors.New("expected one of: off, optional_no_ca, optional, on")
		}
		return mode, nil
	})
	return err
}

func setProtocols(b *ServerBlock, d *directive) (err error) {
	b.MinTLS, b.MaxTLS, err = tlsVersions(d.Args)
	return err
}

// tlsVersions returns the lowest and the highest of the named versions.
func tlsVersions(names []string) (lowest, highest uint16, err error) {
	for _, name := range names {
		i := slices.Index(tlsNames, name)
		if i < 0 {
			return 0, 0, fmt.Errorf("%q is not one of: %s", name, strings.Join(tlsNames, ", "))
		}
		v := tls.VersionTLS10 + uint16(i)
		if lowest == 0 || v < lowest {
			lowest = v
		}
		highest = max(highest, v)
	}
	return lowest, highest, nil
}

func parseHeaderName(name string) (string, error) {
	if !httpguts.ValidHeaderFieldName(name) {
		return "", errors.New("expected a header name")
	}
	if slices.Contains([]string{"content-length", "transfer-encoding"}, strings.ToLower(name)) {
		return "", errors.New("this header frames the body and cannot be changed")
	}
	return name, nil
}

func addHeader(b *ServerBlock, d *directive) error {
	always := len(d.Args) == 3 && d.Args[2] == "always"
	if len(d.Args) != 2 && !always {
		return errors.New("expected a name, a value and optionally always; quote a value that has spaces or semicolons")
	}
	if _, err := parseHeaderName(d.Args[0]); err != nil {
		return fmt.Errorf("%q: %w", d.Args[0], err)
	}
	b.AddHeaders = append(b.AddHeaders, AddedHeader{Setting: d.key(), Name: d.Args[0], Value: d.Args[1], Always: always})
	return nil
}

// upstreamOptions returns b.GRPC for a grpc_ directive, and b.Proxy for any other.
func (b *ServerBlock) upstreamOptions(d *directive) *Upstreams {
	if strings.HasPrefix(d.Name, "grpc_") {
		return &b.GRPC
	}
	return &b.Proxy
}

func hideHeader(b *ServerBlock, d *directive) error {
	name, err := parseSingleArg(d, parseHeaderName)
	u := b.upstreamOptions(d)
	u.HideHeaders = append(u.HideHeaders, name)
	return err
}

var retryStatuses = map[string]int{"http_403": 403, "http_404": 404, "http_429": 429, "http_500": 500, "http_502": 502, "http_503": 503, "http_504": 504}

func setRetryConditions(b *ServerBlock, d *directive) (err error) {
	conditions := &b.upstreamOptions(d).RetryOn
	*conditions = RetryConditions{}
	if d.block == "stream" || d.block == "sproxy" {
		conditions.Error, err = parseSingleArg(d, parseBool)
		conditions.Timeout = conditions.Error
		return err
	}

	flags := map[string]*bool{
		"error":          &conditions.Error,
		"timeout":        &conditions.Timeout,
		"invalid_header": &conditions.InvalidHeader,
		"non_idempotent": &conditions.NonIdempotent,
		"off":            new(false),
	}
	for _, word := range d.Args {
		if flag := flags[strings.ToLower(word)]; flag != nil {
			*flag = true
		} else if status := retryStatuses[strings.ToLower(word)]; status != 0 {
			conditions.Statuses = append(conditions.Statuses, status)
		} else {
			return fmt.Errorf(
				"%q is not one of: error, timeout, invalid_header, http_403, http_404, http_429, http_500, http_502, http_503, http_504, non_idempotent, off",
				word,
			)
		}
	}

	if *flags["off"] {
		*conditions = RetryConditions{}
	}
	return nil
}

func setRetryTries(b *ServerBlock, d *directive) (err error) {
	b.upstreamOptions(d).Tries, err = parseSingleArg(d, parseCount)
	return err
}

func setRetryTimeout(b *ServerBlock, d *directive) (err error) {
	b.upstreamOptions(d).RetryWithin, err = parseSingleArg(d, parseDuration)
	return err
}

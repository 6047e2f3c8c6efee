package manager

import (
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

// policy is the UI's Content-Security-Policy. Only styles may be inline, because the UI's components
// generate their own.
type policy struct {
	fixed string
	// origins are the Admin API's origins. With usePageHost, they are built from the page's host and
	// the ports instead.
	origins          []string
	port, securePort int
	usePageHost      bool
}

func newPolicy(o Options) *policy {
	return &policy{
		fixed: "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; font-src 'self' data:; " +
			"worker-src 'self'; manifest-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; connect-src 'self'",
		origins:     origins(o.APIURL),
		port:        o.Port,
		securePort:  o.SecurePort,
		usePageHost: o.APIURL == "",
	}
}

// origins returns the origins of the Admin API's address, which may lack a scheme.
func origins(address string) []string {
	if address == "" {
		return nil
	}
	schemes := []string{"http", "https"}
	if scheme, rest, ok := strings.Cut(address, "://"); ok {
		schemes = []string{scheme}
		address = rest
	}
	u, err := url.Parse("//" + strings.TrimPrefix(address, "//"))
	if err != nil || u.Host == "" {
		return nil
	}
	var all []string
	for _, scheme := range schemes {
		all = append(all, scheme+"://"+hostSource(u.Hostname(), u.Port()))
	}
	return all
}

var hostname = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9.-]{0,252}[A-Za-z0-9])?$`)

// hostSource formats a CSP host-source. CSP has no syntax for IPv6 addresses, and a client-supplied
// host must not inject directives, so anything but a plain hostname becomes "*".
func hostSource(host, port string) string {
	if !hostname.MatchString(host) {
		host = "*"
	}
	if port == "" {
		return host
	}
	return host + ":" + port
}

// write adds the security headers for a page requested at r.Host.
func (p *policy) write(h http.Header, r *http.Request) {
	connect := p.origins
	if p.usePageHost {
		host := r.Host
		if name, _, err := net.SplitHostPort(host); err == nil {
			host = name
		}
		if p.port != 0 {
			connect = append(connect, "http://"+hostSource(host, strconv.Itoa(p.port)))
		}
		if p.securePort != 0 {
			connect = append(connect, "https://"+hostSource(host, strconv.Itoa(p.securePort)))
		}
	}

	h.Set("Content-Security-Policy", strings.Join(append([]string{p.fixed}, connect...), " "))
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Frame-Options", "DENY")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
}

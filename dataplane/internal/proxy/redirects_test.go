package proxy_test

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// redirectSite is a route with rewrite_redirects, and its equivalent in nginx.
type redirectSite struct {
	upstream     *url.URL
	prefix, base string
	preserveHost bool
}

// redirectSites returns each kind of route to an HTTP and an HTTPS server.
func redirectSites(t *testing.T, h http.HandlerFunc) (sites []redirectSite) {
	for _, server := range []*httptest.Server{httptest.NewServer(h), httptest.NewTLSServer(h)} {
		t.Cleanup(server.Close)
		upstream, _ := url.Parse(server.URL)
		for _, paths := range [][2]string{{"/", "/"}, {"/app/", "/"}, {"/", "/base/"}, {"/app/", "/base/"}} {
			sites = append(sites, redirectSite{upstream, paths[0], paths[1], false}, redirectSite{upstream, paths[0], paths[1], true})
		}
	}
	return sites
}

func newRedirectGateway(t *testing.T) *gateway {
	return newGateway(t, func(o *proxy.Options) { o.TrustedIPs = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")} })
}

func (s redirectSite) serve(g *gateway) {
	g.serve(
		g.put("services", 1, `"url":"%s%s"`, s.upstream, s.base),
		g.put("routes", 1, `"paths":[%q],"preserve_host":%t,"service":1,"filters":{"rewrite_redirects":true}`, s.prefix, s.preserveHost),
	)
}

// nginxLocation has the default rule, and those for paths and for the client's host, which nginx needs spelled out.
func (s redirectSite) nginxLocation() string {
	rules := `proxy_pass UPSTREAM/BASE/; proxy_redirect default; proxy_redirect /BASE/ /PREFIX/;`
	if s.preserveHost {
		rules += `proxy_set_header Host $host; proxy_redirect SCHEME://$host:PORT/BASE/ /PREFIX/;
			proxy_redirect http://$host/BASE/ /PREFIX/; proxy_redirect https://$host/BASE/ https://$host/PREFIX/;`
	}
	return s.expand("location /PREFIX/ { " + rules + " }")
}

func (s redirectSite) expand(text string) string {
	return strings.NewReplacer(
		"UPSTREAM", s.upstream.String(),
		"SCHEME", s.upstream.Scheme,
		"PORT", s.upstream.Port(),
		"/BASE/", s.base,
		"/PREFIX/", s.prefix,
	).Replace(text)
}

func TestRedirectsAreRewrittenAsInNginx(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	sites := redirectSites(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(r.Header.Get("X-Name"), r.Header.Get("X-Value"))
		w.WriteHeader(http.StatusFound)
	})
	g, peer := newRedirectGateway(t), newGateway(t, nil) // only the peer's client is used
	peer.address = startNginx(t, func(address net.Addr) (servers string) {
		for i, s := range sites {
			servers += fmt.Sprintf("server { listen %s; server_name site%d.test; absolute_redirect off; %s }", address, i, s.nginxLocation())
		}
		return servers
	})

	for i, s := range sites {
		s.serve(g)
		host := fmt.Sprintf("site%d.test", i)
		for _, header := range redirectHeaders(s, host) {
			path := s.prefix + "dir/page"
			request := fmt.Sprintf("GET %s HTTP/1.1\r\nHost: %s\r\nX-Name: %s\r\nX-Value: %s\r\n", path, host, header[0], header[1])
			fromNginx := peer.do(request + "\r\n").Header.Get(header[0])
			for _, scheme := range []string{"http", "https"} {
				client := &url.URL{Scheme: scheme, Host: host, Path: path}
				got := resolveRedirect(t, client, g.do(request+"X-Forwarded-Proto: "+scheme+"\r\n\r\n").Header.Get(header[0]))
				if want := resolveRedirect(t, client, fromNginx); got != want {
					t.Errorf("%v, %s, %q:\n  got %s\nnginx %s", s, client, header, got, want)
				}
			}
		}
	}
}

// redirectHeaders returns the names and values of headers that an upstream may send.
func redirectHeaders(s redirectSite, host string) (headers [][2]string) {
	targets := []string{"login", "../up", "?page=2"}
	for _, origin := range []string{
		"", "UPSTREAM", "http://" + host, "https://" + host, "SCHEME://" + host + ":PORT", "https://" + host + ":1", "https://other.test",
	} {
		for _, path := range []string{"", "login", "a%20b/?to=https://c//d#e"} {
			targets = append(targets, s.expand(origin+"/BASE/"+path))
		}
	}
	delays := []string{"0; url=", "5;URL="}
	for i, target := range targets {
		headers = append(headers, [2]string{"Location", target}, [2]string{"Refresh", delays[i%len(delays)] + target})
	}
	return append(headers, [2]string{"Refresh", "5"})
}

var refreshDelay = regexp.MustCompile(`^\d+(; ?(?i:url)=)?`)

// resolveRedirect returns a header with the URL that the client would request.
func resolveRedirect(t *testing.T, client *url.URL, value string) string {
	t.Helper()
	delay := refreshDelay.FindString(value)
	target, err := client.Parse(value[len(delay):])
	if value == "" || err != nil {
		t.Fatalf("got the redirect %q (%v), want a URL", value, err)
	}
	return delay + target.String()
}

// An upstream that insists on HTTPS gets it, whichever of its names it uses.
func TestRedirectToHTTPSDoesNotLoop(t *testing.T) {
	t.Parallel()
	g := newRedirectGateway(t)
	for _, s := range redirectSites(t, func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "https://"+r.Host+r.RequestURI, http.StatusMovedPermanently)
	}) {
		s.serve(g)
		for _, host := range []string{"site.test", "site.test:8000"} {
			got := g.do("GET " + s.prefix + "a?b HTTP/1.1\r\nHost: " + host + "\r\n\r\n").Header.Get("Location")
			if want := "https://site.test" + s.prefix + "a?b"; got != want {
				t.Errorf("%v, Host %s: got Location %s, want %s", s, host, got, want)
			}
		}
	}
}

package server_test

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/pires/go-proxyproto"

	"github.com/sluice-gateway/sluice/dataplane/internal/server"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

const plainRequest = "GET / HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n"

// rawRequest sends raw bytes on a new connection and returns the response, or nil if there is none.
func rawRequest(t *testing.T, address string, secure bool, writes ...string) *http.Response {
	t.Helper()
	nc, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nc.Close() })
	_ = nc.SetDeadline(time.Now().Add(testkit.Timeout))
	for i, p := range writes {
		if secure && i == len(writes)-1 {
			nc = tls.Client(nc, &tls.Config{InsecureSkipVerify: true})
		}
		if _, err := io.WriteString(nc, p); err != nil {
			return nil
		}
	}
	resp, err := http.ReadResponse(bufio.NewReader(nc), nil)
	if err != nil {
		return nil
	}
	_ = resp.Body.Close()
	return resp
}

// proxyHeader returns an encoded PROXY header.
func proxyHeader(t *testing.T, version byte, source, destination net.Addr) string {
	t.Helper()
	b, err := proxyproto.HeaderProxyFromAddrs(version, source, destination).Format()
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// TestProxyProtocol checks that only a trusted peer can set the client address, and that a source
// without an address is not treated as localhost.
func TestProxyProtocol(t *testing.T) {
	ipv4 := [2]net.Addr{&net.TCPAddr{IP: net.IPv4(192, 0, 2, 7), Port: 4711}, &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 80}}
	ipv6 := [2]net.Addr{&net.TCPAddr{IP: net.ParseIP("2001:db8::7"), Port: 4711}, &net.TCPAddr{IP: net.ParseIP("2001:db8::1"), Port: 80}}
	local, err := (&proxyproto.Header{Version: 2, Command: proxyproto.LOCAL}).Format()
	if err != nil {
		t.Fatal(err)
	}

	headers := []struct{ name, text, client string }{
		{"version 1", proxyHeader(t, 1, ipv4[0], ipv4[1]), "192.0.2.7"},
		{"version 2", proxyHeader(t, 2, ipv4[0], ipv4[1]), "192.0.2.7"},
		{"IPv6, version 1", proxyHeader(t, 1, ipv6[0], ipv6[1]), "2001:db8::7"},
		{"IPv6, version 2", proxyHeader(t, 2, ipv6[0], ipv6[1]), "2001:db8::7"},
		{"IPv6 with a zone", "PROXY TCP6 fe80::7%eth0 fe80::1%eth0 4711 80\r\n", "fe80::7"},
		{"padded", "PROXY TCP4 192.0.2.7 192.0.2.1 04711 00080 \r\n", "192.0.2.7"},
		{"unknown", "PROXY UNKNOWN\r\n", "invalid IP"},
		{"local", string(local), "invalid IP"},
		{"unix socket", proxyHeader(t, 2, &net.UnixAddr{Net: "unix", Name: "/a"}, &net.UnixAddr{Net: "unix", Name: "/b"}), "invalid IP"},
	}

	for _, trusted := range []bool{true, false} {
		s := startServer(t, "127.0.0.1:0 proxy_protocol, 127.0.0.1:0 proxy_protocol http2, 127.0.0.1:0 proxy_protocol ssl http2", func(o *server.Options) {
			if trusted {
				o.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
			}
		})

		for i, address := range s.Addrs() {
			for _, h := range headers {
				want := "peer=127.0.0.1 client=" + h.client
				if !trusted {
					want = "peer=127.0.0.1 client=invalid IP"
				}
				for _, writes := range [][]string{{h.text, plainRequest}, {h.text + plainRequest}} {
					if i == 2 && len(writes) == 1 {
						continue // the TLS handshake cannot share a write with the header
					}
					resp := rawRequest(t, address.String(), i == 2, writes...)
					if resp == nil || !strings.HasSuffix(resp.Header.Get("Seen"), want) {
						t.Errorf("listener %d, %s, trusted %v: got %v, want %q", i, h.name, trusted, resp, want)
					}
				}
			}

			if resp := rawRequest(t, address.String(), false, plainRequest); resp != nil {
				t.Errorf("listener %d, without a header: %v", i, resp)
			}
		}
	}
}

// TestPrefaceDetectionWithSplitReads checks that HTTP/2 detection neither loses nor delays HTTP/1
// bytes.
func TestPrefaceDetectionWithSplitReads(t *testing.T) {
	s := startServer(t, "127.0.0.1:0 http2", nil)
	for _, text := range []string{plainRequest, "PRI * HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n", "P"} {
		nc, err := net.Dial("tcp", s.Addrs()[0].String())
		if err != nil {
			t.Fatal(err)
		}
		_ = nc.SetDeadline(time.Now().Add(testkit.Timeout))
		for i := range len(text) {
			_, _ = nc.Write([]byte{text[i]})
		}
		if text == "P" {
			_ = nc.Close()
			continue
		}
		resp, err := http.ReadResponse(bufio.NewReader(nc), nil)
		if err != nil {
			t.Errorf("%q: %v", text, err)
		} else {
			_ = resp.Body.Close()
		}
		_ = nc.Close()
	}
}

// TestInvalidPreface checks that a listener for both protocols sends no HTTP/1.1 response to an invalid
// HTTP/2 preface, but does respond to a malformed HTTP/1.1 request.
func TestInvalidPreface(t *testing.T) {
	s := startServer(t, "127.0.0.1:0 http2, 127.0.0.1:0", nil)
	h2cAddr, http1Addr := s.Addrs()[0].String(), s.Addrs()[1].String()
	for _, tt := range []struct {
		address, text string
		wantResponses int
	}{
		{h2cAddr, "INVALID CONNECTION PREFACE\r\n\r\n", 0},
		{h2cAddr, "PRI * SPDY/3\r\n\r\n", 0},
		{http1Addr, "INVALID CONNECTION PREFACE\r\n\r\n", 1},
		{h2cAddr, "GET / HTTP/x\r\n\r\n", 1},
		{h2cAddr, "GET / HTTP/1.1 \r\nHost: h\r\n\r\n", 1},
		{h2cAddr, "GET / HTTP/1.1\r\nno field\r\n\r\n", 1},
		{h2cAddr, "GET / HTTP/1.1\r\nHost: h\r\n\r\nINVALID CONNECTION PREFACE\r\n\r\n", 2},
	} {
		nc, err := net.Dial("tcp", tt.address)
		if err != nil {
			t.Fatal(err)
		}
		_ = nc.SetDeadline(time.Now().Add(testkit.Timeout))
		_, _ = io.WriteString(nc, tt.text)
		got, err := io.ReadAll(nc)
		if err != nil || strings.Count(string(got), "HTTP/1.1 ") != tt.wantResponses {
			t.Errorf("%q: got %q, %v, want %d answers", tt.text, got, err, tt.wantResponses)
		}
		_ = nc.Close()
	}
}

// TestPlainRequestsOnTLS checks that plain HTTP on a TLS listener gets a 400 response.
func TestPlainRequestsOnTLS(t *testing.T) {
	s := startServer(t, "127.0.0.1:0 ssl", nil)
	for _, text := range []string{plainRequest, "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 100000\r\n\r\n" + strings.Repeat("x", 100000)} {
		if resp := rawRequest(t, s.Addrs()[0].String(), false, text); resp == nil || resp.StatusCode != 400 || !resp.Close {
			t.Errorf("%.20q: got %v", text, resp)
		}
	}
	if resp := rawRequest(t, s.Addrs()[0].String(), false, "\x00\x01\x02\x03\x04\x05"); resp != nil {
		t.Errorf("got %v", resp)
	}
}

// TestALPN checks the protocol negotiated for each ALPN offer. curl --http1.0 offers only http/1.0.
func TestALPN(t *testing.T) {
	s := startServer(t, "127.0.0.1:0 ssl, 127.0.0.1:0 ssl http2", nil)
	for _, test := range []struct {
		offers               []string
		http1Only, withHTTP2 string // the result without and with the http2 flag; "" means that the handshake fails
	}{
		{[]string{"http/1.0"}, "http/1.0", "http/1.0"},
		{[]string{"http/1.0", "http/1.1"}, "http/1.1", "http/1.1"},
		{[]string{"http/1.1", "h2"}, "http/1.1", "h2"},
		{[]string{"h2"}, "", "h2"},
		{[]string{"spdy/3"}, "", ""},
	} {
		for i, want := range []string{test.http1Only, test.withHTTP2} {
			got := ""
			c, err := tls.Dial("tcp", s.Addrs()[i].String(), &tls.Config{InsecureSkipVerify: true, NextProtos: test.offers})
			if err == nil {
				got = c.ConnectionState().NegotiatedProtocol
				_ = c.Close()
			}
			if got != want {
				t.Errorf("listener %d, offered %q: got %q, %v, want %q", i, test.offers, got, err, want)
			}
		}
	}
}

// TestSessionResumption checks that a returning client resumes its TLS session.
func TestSessionResumption(t *testing.T) {
	s := startServer(t, "127.0.0.1:0 ssl, 127.0.0.1:0 ssl http2", nil)
	for i, address := range s.Addrs() {
		for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
			config := &tls.Config{
				InsecureSkipVerify: true, MaxVersion: version, ServerName: fmt.Sprint("a", version),
				ClientSessionCache: tls.NewLRUClientSessionCache(4),
			}
			for n := range 3 {
				c, err := tls.Dial("tcp", address.String(), config)
				if err != nil {
					t.Fatal(err)
				}
				_, _ = io.WriteString(c, plainRequest)
				_, _ = io.Copy(io.Discard, c) // the ticket arrives with the response
				if resumed := c.ConnectionState().DidResume; resumed != (n > 0) {
					t.Errorf("listener %d, version %x, connection %d: resumed %v", i, version, n, resumed)
				}
				_ = c.Close()
			}
		}
	}
}

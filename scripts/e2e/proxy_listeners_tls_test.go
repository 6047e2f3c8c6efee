package e2e

import (
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

func TestTLSListenersShareAPort(t *testing.T) {
	t.Parallel()
	s, address := newListenerSetup(t), process.FreeAddress()
	certificates := s.certificatesFor(t, "first", "*.web.example", "b.web.example")
	s.listen("exact", address, object{"protocol": "https", "hostname": "a.web.example", "certificates": certificates[:1]})
	s.listen("wild", address, object{"protocol": "https", "hostname": "*.web.example", "certificates": certificates, "public_port": 443})
	s.must("DELETE", "/certificates/"+certificates[2], nil, 400)
	for _, h2 := range []bool{false, true} {
		for _, c := range []struct{ sni, host, want, certificate string }{
			{"a.web.example", "a.web.example", "exact", "first"},
			{"B.web.example", "c.web.example", "wild 443", "b.web.example"},
			{"c.web.example", "c.web.example", "wild 443", "*.web.example"},
			{"x.y.web.example", "c.web.example", "wild 443", "first"},
			{"c.web.example", "a.web.example", "421", "*.web.example"},
			{"a.web.example", "c.web.example", "421", "first"},
			{"a.web.example", "unknown.example", "404", "first"},
			{"unknown.example", "a.web.example", "failed", ""},
		} {
			r := newListenerClient(t, address, clientTLS(c.sni), h2).expect(t, c.host, c.want)
			if r != nil && (r.TLS.PeerCertificates[0].Subject.CommonName != c.certificate || h2 != (r.ProtoMajor == 2)) {
				t.Errorf("%+v: got %s with %s", c, r.Proto, r.TLS.PeerCertificates[0].Subject)
			}
		}
	}

	newListenerClient(t, address, clientTLS("c.web.example"), true).expectGRPCStatus(t, "a.web.example", codes.Unavailable)

	secure := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "passed") }))
	defer secure.Close()
	number, _ := strconv.Atoi(port(address))
	s.write("PUT", "/listeners/pass", object{"port": number, "protocol": "tls_passthrough", "hostname": "*.pass.example"})
	s.write("PUT", "/listeners/end", object{"port": number, "protocol": "tls", "hostname": "end.example", "certificates": certificates[:1]})
	for name, target := range map[string]*httptest.Server{"pass": secure, "end": s.upstream} {
		s.write("PUT", "/services/"+name, object{"url": "tcp://" + target.Listener.Addr().String()})
		s.write("PUT", "/services/"+name+"/routes/"+name, object{
			"protocols": []string{"tls"}, "listeners": []string{name}, "expression": `tls.sni == "a.pass.example" || tls.sni == "end.example"`,
		})
	}
	if r := newListenerClient(t, address, clientTLS("A.pass.example"), false).expect(t, "x", "passed"); !r.TLS.PeerCertificates[0].Equal(secure.Certificate()) {
		t.Error("a passthrough listener terminated TLS")
	}
	newListenerClient(t, address, clientTLS("b.pass.example"), false).expect(t, "x", "failed")
	if got, _ := newListenerClient(t, address, clientTLS("end.example"), false).fetch("x", "/ended"); got != "ended  " {
		t.Errorf("a terminated stream got %q", got)
	}
	if got := s.get("/routes/explain?scheme=tls&sni=a.pass.example&port=" + port(address)); got.text("route", "name") != "pass" {
		t.Errorf("explanation: %s", got.body)
	}

	// A passthrough route cannot skip the client verification of a listener that terminates TLS.
	ca := newClientCA(t, "streams")
	s.write("PATCH", "/listeners/end", object{"verify_client": "required", "ca_certificates": []string{s.trust(ca)}})
	s.write("PATCH", "/routes/end", object{"protocols": []string{"tls_passthrough"}})
	newListenerClient(t, address, clientTLS("end.example"), false).expect(t, "x", "failed")
	if got, _ := newListenerClient(t, address, clientTLS("end.example", ca.client("c")), false).fetch("x", "/ended"); !strings.HasPrefix(got, "ended") {
		t.Errorf("a verified stream got %q", got)
	}
}

// oneSession offers the last ticket that it got to every server.
type oneSession struct{ tls.ClientSessionCache }

func (c oneSession) Get(string) (*tls.ClientSessionState, bool) { return c.ClientSessionCache.Get("") }
func (c oneSession) Put(_ string, s *tls.ClientSessionState)    { c.ClientSessionCache.Put("", s) }

func TestListenerVerifiesClients(t *testing.T) {
	t.Parallel()
	s, address := newListenerSetup(t), process.FreeAddress()
	certificates, ca, otherCA := s.certificatesFor(t, "server"), newClientCA(t, "ours"), newClientCA(t, "other")
	ours, other, good, foreign := s.trust(ca), s.trust(otherCA), ca.client("good"), otherCA.client("foreign")
	s.listen("open", address, object{"protocol": "https", "certificates": certificates})
	for name, mode := range map[string]string{"strict": "required", "lax": "optional_no_ca"} {
		s.listen(name, address, object{
			"protocol":        "https",
			"hostname":        name,
			"certificates":    certificates,
			"verify_client":   mode,
			"ca_certificates": []string{ours},
		})
	}
	dial := func(config *tls.Config) *listenerClient { return newListenerClient(t, address, config, false) }
	dial(clientTLS("strict", good)).expect(t, "strict", "strict")
	dial(clientTLS("strict", foreign)).expect(t, "strict", "failed")
	dial(clientTLS("strict")).expect(t, "strict", "failed")
	dial(clientTLS("open")).expect(t, "strict", "421")
	dial(clientTLS("lax", foreign)).expect(t, "lax", "lax")
	dial(clientTLS("lax")).expect(t, "lax", "lax")

	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		sessions := oneSession{tls.NewLRUClientSessionCache(1)}
		resume := func(address, name, want string, resumed bool, certificates ...tls.Certificate) {
			t.Helper()
			config := clientTLS(name, certificates...)
			config.ClientSessionCache, config.MaxVersion = sessions, version
			if r := newListenerClient(t, address, config, false).expect(t, name, want); r != nil && r.TLS.DidResume != resumed {
				t.Errorf("%s, %s: resumed is %t", tls.VersionName(version), name, r.TLS.DidResume)
			}
		}
		resume(address, "open", "open", false)
		resume(address, "open", "open", true)
		resume(s.node.tls, "open", "404", false)
		resume(address, "open", "open", false)
		resume(address, "lax", "lax", false, good)
		resume(address, "strict", "failed", false)
		resume(address, "strict", "strict", false, good)
		resume(address, "strict", "strict", true)
		s.write("PATCH", "/listeners/strict", object{"ca_certificates": []string{other}})
		resume(address, "strict", "failed", false)
		s.write("PATCH", "/listeners/strict", object{"ca_certificates": []string{ours}})
	}

	// An open connection survives a change that still accepts its client, and no other.
	for _, h2 := range []bool{false, true} {
		c := newListenerClient(t, address, clientTLS("strict", good), h2)
		c.expect(t, "strict", "strict")
		s.write("PATCH", "/listeners/strict", object{"ca_certificates": []string{other, ours}, "certificates": s.certificatesFor(t, "renewed")})
		if c.expect(t, "strict", "strict"); c.dials.Load() != 1 {
			t.Error("an edit closed the connection")
		}
		s.write("PATCH", "/listeners/strict", object{"ca_certificates": []string{other}})
		c.expect(t, "strict", "421")
		awaitEqual(t, "the next connection", "failed", func() any { got, _ := c.fetch("strict", "/"); return got })
		s.write("PATCH", "/listeners/strict", object{"ca_certificates": []string{ours}})
	}
}

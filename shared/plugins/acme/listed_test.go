package acme

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/letsencrypt/pebble/v2/wfe"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// How an issuer has come to its config.
var (
	byWrite   = func(s *issuer) { s.written = true }
	byFile    = func(s *issuer) { s.plugin.CreatedAt = time.Now().Unix() }
	byRestart = func(*issuer) {}
)

// newListingFleet returns a control plane with a data plane, the default storage, and no certificate.
func newListingFleet(t *testing.T, domains ...any) (*fakeFleet, *pebble) {
	p := newPebble(t, 90*day)
	h := newFakeFleet(t, `{"account_email":"a@b.co","storage":"shm","cert_type":"ecc","fail_backoff_minutes":5,
		"tos_accepted":true,"api_uri":"`+p.URL+wfe.DirectoryPath+`"}`)
	h.add("keys", schema.Object{"id": "k", "kid": "k", "jwk": jwk(t, "EC")})
	h.configure("account_key", schema.Object{"key_id": "k"})
	h.configure("domains", domains)
	h.replies = []pdk.NodeReply{{Result: []byte(`{}`)}}
	h.roots = x509.NewCertPool()
	h.roots.AddCert(p.Certificate())
	return h, p
}

// expectEarlyOrders starts an issuer, and counts the orders that it makes unasked.
func (h *fakeFleet) expectEarlyOrders(p *pebble, start func(*issuer), want int64) {
	h.t.Helper()
	before := p.orders.Load()
	s := h.newRenewer().issuer
	start(s)
	_ = s.orderPending(h.t.Context(), h.t.Context(), h.job()) // a name that must wait stays pending
	if got := p.orders.Load() - before; got != want {
		h.t.Errorf("got %d orders, want %d", got, want)
	}
}

func refuseOrders(p *pebble, status int, retryAfter string) {
	p.faults.Store(&fault{orderPath, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/problem+json")
		w.Header().Set("Retry-After", retryAfter)
		w.WriteHeader(status)
		_, _ = io.WriteString(w, `{"type":"urn:ietf:params:acme:error:dns","detail":"NXDOMAIN"}`)
	}})
}

func TestANameIsOrderedWhenItIsFirstListed(t *testing.T) {
	t.Parallel()
	h, p := newListingFleet(t, "A.test", "*.each.test", "own.test", "shop.*")
	h.add("snis", schema.Object{"id": "s", "name": "own.test"})
	h.expectEarlyOrders(p, byFile, 1)
	h.expectNames("a.test", "a.test")

	h.configure("domains", []any{"a.test", "b.test"})
	h.expectEarlyOrders(p, byRestart, 1) // the file was edited meanwhile
	h.expectNames("b.test", "b.test")
}

func TestAnUpgradeOrdersNothing(t *testing.T) {
	t.Parallel()
	h, p := newListingFleet(t, "a.test")
	h.expectEarlyOrders(p, byRestart, 0)

	h.configure("domains", []any{"a.test", "b.test"})
	h.expectEarlyOrders(p, byWrite, 1)
	h.expectNames("b.test", "b.test")

	h.expire(listedKey) // a new pod, whose storage has certificates
	h.expectEarlyOrders(p, byFile, 0)
}

func TestAFailedEarlyOrderIsShownAndDelaysNothing(t *testing.T) {
	t.Parallel()
	h, p := newListingFleet(t, "a.test")
	refuseOrders(p, http.StatusBadRequest, "")
	h.expectEarlyOrders(p, byWrite, 1)
	if got := h.problems(); !strings.Contains(got, "a.test") || !strings.Contains(got, "NXDOMAIN") {
		t.Errorf("got the problem %q, want the CA's reason", got)
	}
	h.expectEarlyOrders(p, byRestart, 0)

	p.faults.Store(nil)
	h.must(h.job().ensureCertificate(t.Context(), "a.test"))
	if got := h.problems(); got != "" {
		t.Errorf("got the problem %q beside the certificate", got)
	}
}

func TestAnEditIsTriedAtOnce(t *testing.T) {
	t.Parallel()
	for retryAfter, want := range map[string]int64{"": 1, "3600": 0} {
		h, p := newListingFleet(t, "a.test")
		h.expectEarlyOrders(p, byRestart, 0)
		refuseOrders(p, http.StatusTooManyRequests, retryAfter)
		expectError(t, h.job().ensureCertificate(t.Context(), "a.test"), "NXDOMAIN")

		h.configure("domains", []any{"a.test", "*.b.test"})
		h.expectEarlyOrders(p, byWrite, 0)
		h.configure("preferred_chain", "X1")
		h.expectEarlyOrders(p, byWrite, want)

		p.faults.Store(nil)
		err := h.job().ensureCertificate(t.Context(), "a.test")
		if errors.Is(err, errBackoff) != (want == 0) {
			t.Errorf("Retry-After %q: a handshake after the edit gets %v", retryAfter, err)
		}
	}
}

func TestALockedNameIsOrderedLater(t *testing.T) {
	t.Parallel()
	h, p := newListingFleet(t, "a.test", "b.test")
	h.must(h.job().storage.add(t.Context(), lockPrefix+"a.test", "of a crashed order", 0))
	h.expectEarlyOrders(p, byWrite, 1)

	h.expire(lockPrefix + "a.test")
	h.expectEarlyOrders(p, byRestart, 1)
	h.expectNames("a.test", "a.test")
}

func TestAnEditLetsAnEarlyOrderFinish(t *testing.T) {
	t.Parallel()
	h, p := newListingFleet(t, "a.test")
	arrived := make(chan struct{})
	edited := make(chan struct{})
	p.faults.Store(&fault{orderPath, func(w http.ResponseWriter, r *http.Request) {
		p.faults.Store(nil)
		close(arrived)
		<-edited
		p.orders.Add(-1) // the handler counts it again
		p.Config.Handler.ServeHTTP(w, r)
	}})

	b := &background{fleet: h, looked: true}
	defer b.stopIssuer()
	b.followConfig(t.Context())
	<-arrived
	h.configure("domains", []any{"a.test", "*.b.test"})
	b.followConfig(t.Context())
	close(edited)

	b.earlyOrders.Wait()
	h.expectNames("a.test", "a.test")
	if got := p.orders.Load(); got != 1 {
		t.Errorf("got %d orders, want 1", got)
	}
}

func TestAPluginThatIsCreatedAgainOrdersAgain(t *testing.T) {
	t.Parallel()
	h, p := newListingFleet(t, "a.test")
	refuseOrders(p, http.StatusBadRequest, "")
	b := &background{fleet: h, looked: true}
	defer b.stopIssuer()
	b.followConfig(t.Context())
	b.earlyOrders.Wait()

	p.faults.Store(nil)
	h.mu.Lock()
	h.entities["plugins"]["p"]["created_at"] = 2
	h.mu.Unlock()
	b.followConfig(t.Context())
	b.earlyOrders.Wait()
	h.expectNames("a.test", "a.test")
}

func TestEarlyOrdersAreBounded(t *testing.T) {
	t.Parallel()
	var domains []any
	for i := range maxEarlyOrders + 5 {
		domains = append(domains, fmt.Sprint(i, ".test"))
	}

	h, p := newListingFleet(t, domains...)
	refuseOrders(p, http.StatusBadRequest, "")
	h.expectEarlyOrders(p, byWrite, maxEarlyOrders)
	h.expectEarlyOrders(p, byRestart, 0)
}

func TestAMissingSecretIsShownSoonAfterAWrite(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := newFakeFleet(t, `{"storage":"kong","account_email":"{vault://env/mail}"}`)
		b := &background{fleet: h, looked: true}
		defer b.stopIssuer()
		b.followConfig(t.Context())

		time.Sleep(15 * time.Second)
		if got := h.problems(); !strings.Contains(got, "{vault://env/mail}") {
			t.Errorf("got the problem %q, want the reference", got)
		}

		h.configure("account_email", "{vault://env/other}")
		b.followConfig(t.Context())
		time.Sleep(15 * time.Second)
		if got := h.problems(); !strings.Contains(got, "{vault://env/other}") {
			t.Errorf("after an edit, got the problem %q, want the new reference", got)
		}
	})
}

// secretFleet has the secrets local and remote, and counts its logins.
type secretFleet struct {
	*fakeFleet
	logins int
}

func (f *secretFleet) LocalSecret(_ context.Context, reference string) (string, error) {
	if reference != "{vault://env/local}" {
		return "", errors.New("not found")
	}
	return "own", nil
}

func (f *secretFleet) Secret(context.Context, string) (string, error) {
	f.logins++
	return "from the server", nil
}

func TestWhereSecretsComeFrom(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ reference, onNode, want string }{
		{"{vault://env/local}", "the node's", "own"},
		{"{vault://hcv/remote}", "the node's", "the node's"},
		{"{vault://hcv/remote}", "", "from the server"},
	} {
		f := &secretFleet{fakeFleet: newFakeFleet(t, `{"eab_kid":"`+test.reference+`","storage_config":{"redis":{"password":"{vault://env/unused}"}}}`)}
		f.replies = []pdk.NodeReply{{Result: []byte(`{"eab_kid":"` + test.onNode + `"}`)}}

		c, err := loadConfig(t.Context(), f, false)
		if err != nil || c.EABKID != test.want || (f.logins > 0) != (test.onNode == "") {
			t.Errorf("%+v: got %+v, %v after %d logins", test, c, err, f.logins)
		}
	}
}

func TestEveryReferenceableFieldIsASecret(t *testing.T) {
	t.Parallel()
	var count func(fields []schema.Field) int
	count = func(fields []schema.Field) (n int) {
		for i := range fields {
			n += count(fields[i].Fields)
			if fields[i].Referenceable {
				n++
			}
		}
		return n
	}

	c, err := loadConfig(t.Context(), newFakeFleet(t, `{"dns":{}}`), false)
	if want := count(pluginSchema.Fields); err != nil || len(c.secrets()) != want {
		t.Errorf("secrets() has %d fields (%v), want the schema's %d", len(c.secrets()), err, want)
	}
}

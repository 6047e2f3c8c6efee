package controlplane

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/skew"
	"github.com/sluice-gateway/sluice/controlplane/internal/diagnosis/problems"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/snapshot"
	"github.com/sluice-gateway/sluice/controlplane/internal/state"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
	"github.com/sluice-gateway/sluice/shared/cluster/vocabulary"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/process/settings"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
	"github.com/sluice-gateway/sluice/shared/testkit/postgrestest"
)

// testPlane is a control plane of which only the hub and the node list run.
type testPlane struct {
	*ControlPlane
	t    *testing.T
	stop func()
}

func openTestPlane(t *testing.T, prefix string, args ...string) *testPlane {
	t.Helper()
	args = append(args, "--prefix="+prefix, "--cluster_listen=off", "--admin_listen=off", "--admin_gui_listen=off", "--status_listen=off")
	s, err := settings.Load(settings.Options{Plane: settings.ControlPlane, Files: []string{}, Args: args})
	if err != nil {
		t.Fatal(err)
	}
	c, err := New(t.Context(), Options{Settings: s})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = c.hub.Run(ctx) })
	running.Go(func() { _ = c.nodes.Run(ctx) })
	p := &testPlane{c, t, func() {
		cancel()
		running.Wait()
		_ = c.Close()
	}}
	t.Cleanup(p.stop)
	return p
}

// call sends "METHOD PATH BODY" to the Admin API, and returns the response body.
func (p *testPlane) call(request string, override bool, want int) string {
	p.t.Helper()
	parts := strings.SplitN(request, " ", 3)
	r := httptest.NewRequestWithContext(p.t.Context(), parts[0], parts[1], strings.NewReader(parts[2]))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set(skew.HeaderAllow, fmt.Sprint(override))
	w := httptest.NewRecorder()
	p.admin.Local().ServeHTTP(w, r)
	if w.Code != want {
		p.t.Errorf("%s: got %d %s, want %d", request, w.Code, w.Body, want)
	}
	return w.Body.String()
}

// nodeBuild returns what a data plane of this version reports, without some terms.
func nodeBuild(without ...string) skew.Build {
	bundled := plugins.Bundled()
	terms := vocabulary.Of(entity.NewKinds(entity.Options{Plugins: bundled.Schema, Extra: bundled.Entities()}), bundled.Names())
	for _, term := range without {
		delete(terms, term)
	}
	b := skew.Build{Plugins: map[string][]byte{}, Vocabulary: terms.Encode()}
	for _, name := range bundled.Names() {
		b.Plugins[name] = nil
	}
	return b
}

func (p *testPlane) connect(id string, build skew.Build, at store.Position) (*hub.Session, hub.Greeting) {
	p.t.Helper()
	s, err := p.hub.Connect(hub.Hello{NodeID: id, BootID: "boot", Position: at, Build: build})
	if err != nil {
		p.t.Fatal(err)
	}
	g, err := s.Greet()
	if err != nil {
		p.t.Fatal(err)
	}
	return s, g
}

// applySnapshot acknowledges a node's next snapshot, and reports whether its revision counts as applied.
func (p *testPlane) applySnapshot(s *hub.Session) (*snapshot.Snapshot, bool) {
	p.t.Helper()
	d, err := s.Next(p.t.Context(), nil)
	if d.Snapshot == nil {
		p.t.Fatalf("got %+v, %v, want a snapshot", d, err)
	}
	s.Applied(d.Snapshot.To, 0, nil, nil)
	result, _ := p.nodes.Wait(p.t.Context(), d.Snapshot.To, nodelist.WaitSpec{})
	return d.Snapshot, result.Applied == 1
}

// newerPlugin sets the field newerTerm. A node can lack it without being outdated, as its request-validator may be a custom one.
const (
	newerTerm   = "plugins:request-validator.config.optional_body"
	newerID     = "5f0d1c1e-7a0b-4c57-9d53-0c6f3c2b8a11"
	newerConfig = `{"body_schema":"{}","version":"draft4","optional_body":true}`
	newerPlugin = `{"id":"` + newerID + `","name":"request-validator","config":` + newerConfig + `}`
)

func TestUnsupportedWritesAreRefused(t *testing.T) {
	t.Parallel()
	p := openTestPlane(t, t.TempDir())
	p.call("POST /plugins "+newerPlugin, false, 201)
	p.connect(uuid.New().String(), nodeBuild(newerTerm), store.Position{})
	p.call("PATCH /plugins/"+newerID+` {"tags":["a"]}`, false, 200)
	p.call("POST /history/1/restore {}", false, 200)
	p.call("DELETE /plugins/"+newerID+" {}", false, 204)

	operations := `"operations":[{"method":"POST","path":"/plugins","body":` + newerPlugin + `}]`
	document := `{"_format_version":"3.0","plugins":[` + newerPlugin + `]}`
	for _, request := range []string{
		"POST /plugins " + newerPlugin,
		"POST /plugins?dry_run=1 " + newerPlugin,
		"POST /batch {" + operations + "}",
		`POST /rollouts {"stages":[{"percent":50}],` + operations + "}",
		`POST /rollouts {"stages":[{"percent":50}],"config":` + document + "}",
		"POST /config " + document,
		"POST /config?merge=1 " + document,
		"POST /history/1/restore {}",
	} {
		if got := p.call(request, false, 409); !strings.Contains(got, newerTerm) {
			t.Errorf("%s: got %s, want the field's name", request, got)
		}
	}

	plugin, err := schema.DecodeObject([]byte(newerPlugin))
	if err != nil {
		t.Fatal(err)
	}
	write := catalog.ManagedWrite{Ref: catalog.Ref{Kind: "plugins", ID: newerID}, Entity: plugin}
	_, rejected, err := p.catalog.WriteManaged(t.Context(), store.Info{}, []catalog.ManagedWrite{write})
	if len(rejected) != 1 || !strings.Contains(fmt.Sprint(rejected), newerTerm) {
		t.Errorf("WriteManaged = %v, %v, want one rejection", rejected, err)
	}

	p.call("POST /batch {"+operations+"}", true, 200)
	p.call("DELETE /plugins/"+newerID+" {}", false, 204)
	p.call("POST /config "+document, true, 201)
}

func TestOutdatedNodeGetsNoConfiguration(t *testing.T) {
	t.Parallel()
	for name, build := range map[string]skew.Build{"0.10.0": nodeBuild("plugins:acme.config.profile"), "no vocabulary": {}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := openTestPlane(t, t.TempDir())
			p.call(`POST /consumers {"username":"revoked"}`, false, 201)
			id := uuid.New().String()
			s, _ := p.connect(id, nodeBuild(), store.Position{})
			cached, _ := p.applySnapshot(s)

			// Nodes log a hold without a place as an error. This one is listed although it serves the head.
			const advice = "older than Sluice " + vocabulary.LastRelease
			s, g := p.connect(id, build, cached.To)
			if g.Plan != snapshot.Held || g.Place != 0 || !strings.Contains(g.Reason, advice) {
				t.Fatalf("greeting = %+v, want a hold that asks for an upgrade", g)
			}
			p.expectProblem("node_stuck", advice)

			p.call(`POST /plugins {"name":"acme","config":{"account_email":"a@example.com","tos_accepted":true,"profile":"classic"}}`, false, 201)
			p.call("DELETE /consumers/revoked {}", false, 204)
			if got := p.call(`POST /rollouts {"stages":[{"percent":100}],"operations":[{"method":"POST","path":"/consumers","body":{"username":"a"}}]}`,
				false, 201); strings.Contains(got, id) {
				t.Errorf("the rollout includes the node: %s", got)
			}
			if got := fmt.Sprint(p.fleetWarnings()); !strings.Contains(got, advice) {
				t.Errorf("writes warn %s, want %q", got, advice)
			}
			p.expectNoWait()

			head, _ := p.store.Position()
			s.Diverged(cached.To, cached.To)
			s.Applied(head, 0, nil, nil)
			beat := make(chan time.Time, 1)
			beat <- time.Now()
			for range 2 {
				ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
				d, _ := s.Next(ctx, beat)
				cancel()
				if d.Step != nil || d.Snapshot != nil || d.Manifest != nil || d.Query != nil {
					t.Fatalf("the node got %+v, want no configuration", d)
				}
			}
			p.expectProblem("node_stuck", advice)

			s.Close(io.EOF)
			p.expectProblem("node_stuck", "")

			if s, g = p.connect(id, build, store.Position{}); g.Plan != snapshot.Held {
				t.Fatalf("plan without a cache = %v, want held", g.Plan)
			}
			s.Close(io.EOF)
			s, _ = p.connect(id, nodeBuild(), store.Position{})
			if _, applied := p.applySnapshot(s); !applied {
				t.Error("the upgraded node does not count as applied")
			}
			p.expectProblem("node_stuck", "")
		})
	}
}

// expectProblem checks that the problem list has an error of the check with a text. For "", it must not have the check.
func (p *testPlane) expectProblem(check, text string) {
	p.t.Helper()
	testkit.Eventually(p.t, func() error {
		var list struct{ Data []problems.Problem }
		if err := json.Unmarshal([]byte(p.call("GET /clustering/problems ", false, 200)), &list); err != nil {
			return err
		}
		i := slices.IndexFunc(list.Data, func(found problems.Problem) bool { return found.Check == check })
		if i < 0 && text == "" {
			return nil
		}
		if i < 0 || text == "" || list.Data[i].Severity != problems.Error || !strings.Contains(list.Data[i].Message, text) {
			return fmt.Errorf("problems = %+v, want %s with %q", list.Data, check, text)
		}
		return nil
	})
}

// expectNoWait checks that neither a write nor the Kubernetes controller waits for any node.
func (p *testPlane) expectNoWait() {
	p.t.Helper()
	head, _ := p.store.Position()
	all, _ := nodelist.ParseWaitSpec("all")
	ctx, cancel := context.WithCancel(p.t.Context())
	cancel()
	if result, err := p.nodes.Wait(ctx, head, all); err != nil || result.Total != 0 {
		p.t.Errorf("Wait(all) = %+v, %v, want no node to wait for", result, err)
	}
	if got := p.nodes.Acknowledged(); got.Nodes != 0 {
		p.t.Errorf("Acknowledged() = %+v, want no node", got)
	}
}

func TestStartedStoreHasTheFormatOfTheLastRelease(t *testing.T) {
	t.Parallel()
	p := openTestPlane(t, t.TempDir())
	report, err := p.store.Verify(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	if report.Format.Format != vocabulary.LastReleaseFormat {
		t.Errorf("the store has %v, want format %d", report.Format, vocabulary.LastReleaseFormat)
	}
}

// An operator can then return to the release that wrote the store.
func TestRefusedStartKeepsTheFormatOfTheStore(t *testing.T) {
	t.Parallel()
	prefix := t.TempDir()
	path := filepath.Join(prefix, state.StoreFile)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = taken.Close() }()
	clusterListen := testkit.FreeAddress(t).String()
	start := func(adminListen string) error {
		args := []string{
			"--prefix=" + prefix,
			"--cluster_listen=" + clusterListen,
			"--admin_listen=" + adminListen,
			"--admin_gui_listen=off",
			"--status_listen=off",
		}
		s, err := settings.Load(settings.Options{Plane: settings.ControlPlane, Files: []string{}, Args: args})
		if err != nil {
			t.Fatal(err)
		}
		c, err := New(t.Context(), Options{Settings: s})
		if err != nil {
			return err
		}
		return c.Close()
	}
	update := func(fn func(store.WriteTx) error) {
		st, err := bolt.Open(t.Context(), bolt.Options{Path: path})
		if err != nil {
			t.Fatal(err)
		}
		_, err = st.Update(t.Context(), store.Info{}, fn)
		if err = errors.Join(err, st.Close()); err != nil {
			t.Fatal(err)
		}
	}

	const older = vocabulary.LastReleaseFormat - 1
	if err := start("127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	update(func(tx store.WriteTx) error { return tx.SetFormat(vocabulary.Need{Format: older}) })
	if err := start(taken.Addr().String()); err == nil {
		t.Fatal("the control plane started on an address that is in use")
	}
	update(func(tx store.WriteTx) error {
		if got := tx.Format().Format; got != older {
			t.Errorf("the store has format %d, want %d", got, older)
		}
		return nil
	})
}

func TestNodesWaitForFirstConfiguration(t *testing.T) {
	t.Parallel()
	p := openTestPlane(t, t.TempDir(), "--database=off")
	s, g := p.connect(uuid.New().String(), nodeBuild(), store.Position{})
	if g.Plan != snapshot.Held {
		t.Errorf("plan = %v, want held", g.Plan)
	}
	p.call(`POST /config {"_format_version":"3.0"}`, false, 201)
	if got, _ := p.applySnapshot(s); got.To.Revision != 1 {
		t.Errorf("first revision = %d, want 1", got.To.Revision)
	}
}

func TestRestartRemembersHashes(t *testing.T) {
	t.Parallel()
	prefix := t.TempDir()
	start := func(secret string) *testPlane {
		return openTestPlane(t, prefix, "--database=off", fmt.Sprintf(`--declarative_config_string={_format_version: "3.0", consumers: [{username: u,
			basicauth_credentials: [{username: u, password: %s}], oauth2_credentials: [{name: a, client_id: a, hash_secret: true, client_secret: %[1]s}]}]}`,
			secret))
	}
	// stored stops a control plane, and returns its hashes.
	stored := func(p *testPlane) [2]string {
		defer p.stop()
		return [2]string{p.call("GET /basic-auths/u ", false, 200), p.call("GET /oauth2/a ", false, 200)}
	}
	p := start("first-secret")
	if n, err := p.catalog.Upgrade(t.Context()); n != 1 {
		t.Fatalf("Upgrade = %d, %v, want 1", n, err)
	}
	first := stored(p)
	memo, err := os.ReadFile(filepath.Join(prefix, "declared-hashes"))
	if len(memo) != 3*64 {
		t.Errorf("the memo has %d bytes (%v), want two hashes and one upgrade", len(memo), err)
	}
	if got := stored(start("first-secret")); got != first {
		t.Errorf("an unchanged file gives %v, want %v", got, first)
	}
	if got := stored(start("second-secret")); got[0] == first[0] || got[1] == first[1] {
		t.Errorf("a changed secret kept its hash: %v", got)
	}
}

func TestCheckRefusesBesideAnOlderControlPlane(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	db := postgrestest.New(t)
	s, err := settings.Load(settings.Options{Plane: settings.ControlPlane, Files: []string{}, Args: []string{
		"--prefix=" + t.TempDir(), "--store_url=" + db.URL(), "--cluster_listen=off", "--admin_listen=off", "--admin_gui_listen=off", "--status_listen=off",
	}})
	if err != nil {
		t.Fatal(err)
	}
	openTestPlane(t, t.TempDir(), "--store_url="+db.URL()).stop()

	for format, want := range map[uint32]bool{vocabulary.LastReleaseFormat - 1: true, vocabulary.LastReleaseFormat: false} {
		db.SQL(t, fmt.Sprintf(`DELETE FROM sluice.cluster_members;
			INSERT INTO sluice.cluster_members VALUES ('old', '{"id":"old","node_id":"old","format":%d}', now() + interval '1 hour')`, format))
		err := Check(t.Context(), Options{Settings: s})
		if refused := strings.Contains(fmt.Sprint(err), "is older than Sluice"); refused != want || (!want && err != nil) {
			t.Errorf("beside a control plane of format %d, Check() = %v, want a refusal: %t", format, err, want)
		}
	}
}

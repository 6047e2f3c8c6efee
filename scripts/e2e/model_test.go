package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
	"github.com/sluice-gateway/sluice/scripts/e2e/relay"
)

// TestModel drives a control plane and three data planes through every kind of step in modelSteps, in
// a seeded random order, and compares the nodes with a model of the configuration:
//
//   - After each step it makes one more write, which every connected node must serve, along with
//     everything else that the model allows.
//   - At no time may a request pass on a node that had applied a configuration that denies it, unless
//     the store has since allowed it or lost the write.
//
// MODEL_SEED and MODEL_ROUNDS repeat a run. With CHAOS, runs of three rounds with new seeds follow each other for that long.
func TestModel(t *testing.T) {
	t.Parallel()
	seed, rounds, end := uint64(1), uint64(1), time.Now()
	if os.Getenv("CHAOS") != "" {
		seed, rounds, end = rand.Uint64N(1e9), 3, end.Add(chaosDuration(t))
	}
	for name, value := range map[string]*uint64{"MODEL_SEED": &seed, "MODEL_ROUNDS": &rounds} {
		if text := os.Getenv(name); text != "" {
			var err error
			if *value, err = strconv.ParseUint(text, 10, 64); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
	}
	for _, store := range []string{"bolt", "postgres"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			for seed := seed; ; seed++ {
				passed := t.Run(fmt.Sprint("seed", seed), func(t *testing.T) { runModel(t, store, seed, rounds) })
				if !passed || time.Now().After(end) {
					return
				}
			}
		})
	}
}

// modelRun holds a running cluster and the model of its expected behavior.
type modelRun struct {
	t       *testing.T
	rnd     *rand.Rand
	c       *cluster
	db      *managedPostgres // nil when the store is bbolt
	secrets secretFiles
	nodes   []*modelNode
	state   modelState
	// known holds every request that the model has generated so far, oldest first.
	known []modelRequest
	// staged holds the requests whose outcome the active rollout changes.
	// reserved is the name of the consumer that the rollout changes. Other steps must not use that
	// consumer.
	staged   []modelRequest
	reserved string
	serial   int
	began    time.Time
	log      []string

	mu sync.Mutex // guards each node's denied list
}

type modelNode struct {
	*node
	name         string
	link         *relay.Relay
	hasTurnstile bool
	cutOff       bool
	// lacksGlobal is set while there is a global plugin that the node cannot build.
	lacksGlobal bool
	// denied holds the requests that must not pass, oldest first.
	denied []modelRequest
	// lastGood maps each certificate to the common name that the node's current process last served for
	// it.
	lastGood map[string]string
}

func runModel(t *testing.T, store string, seed, rounds uint64) {
	m := &modelRun{t: t, rnd: rand.New(rand.NewPCG(seed, 0)), began: time.Now()}
	t.Cleanup(func() {
		if t.Failed() || os.Getenv("MODEL_SEED") != "" {
			t.Logf("steps:\n%s\nto repeat them: MODEL_SEED=%d MODEL_ROUNDS=%d go test -run 'TestModel/%s' ./scripts/e2e",
				strings.Join(m.log, "\n"), seed, rounds, store)
		}
	})
	m.start(store)
	ctx, cancel := context.WithCancel(t.Context())
	var watchers sync.WaitGroup
	defer watchers.Wait()
	defer cancel()
	watcherSeeds := rand.New(rand.NewPCG(seed, 1))
	for _, n := range m.nodes {
		goSeeded(&watchers, watcherSeeds, func(rnd *rand.Rand) { m.watchDeniedRequests(ctx, rnd, n) })
	}
	for range rounds {
		steps := m.modelSteps()
		for _, i := range m.rnd.Perm(len(steps)) {
			steps[i]()
			m.syncAndCheckNodes()
			for _, n := range m.nodes { // check only recent denials; restarts and the watch goroutines check older ones
				m.checkRefused(n, n.denied[max(0, len(n.denied)-20):])
			}
		}
		for _, n := range m.nodes {
			m.checkDenied(n)
		}
	}
}

func (m *modelRun) start(store string) {
	settings := withTurnstile(m.t)
	if store == "postgres" {
		m.db = newManagedPostgres(m.t)
		settings = append(settings, "--store_url", m.db.url)
	}
	m.c, m.secrets = newCluster(m.t, 0, settings...), newSecretFiles(m.t)
	m.state = modelState{consumers: map[string]modelConsumer{}, routes: map[string]modelRoute{}, certificates: map[string]modelCertificate{}}
	m.write(func(*modelState) {},
		operation("PUT", "/services/api", object{"url": newEcho(m.t, "up").URL}),
		addRoute("keys"), addPlugin("keys", "key-auth", nil),
		addRoute("members"), addPlugin("members", "key-auth", nil), addPlugin("members", "acl", object{"allow": []string{"members"}}),
		operation("PUT", "/consumers/kept", object{}), operation("POST", "/consumers/kept/key-auth", object{"key": "kept"}))
	peers := []string{process.FreeAddress(), process.FreeAddress(), process.FreeAddress()}
	for i, own := range peers {
		n := &modelNode{name: fmt.Sprint("node", i+1), link: newRelay(m.t, m.c.clusterAddress), hasTurnstile: i < 2, lastGood: map[string]string{}}
		settings := append(m.secrets.settings(), "--cluster_control_plane", n.link.Address(),
			"--cluster_peer_listen", own, "--cluster_peers", strings.Join(slices.Concat(peers[:i], peers[i+1:]), ","))
		if n.hasTurnstile {
			settings = append(settings, withTurnstile(m.t)...)
		}
		n.node = m.c.addNode(settings...)
		n.awaitSavedRevocations("graceMs", true) // the node serves its peers only once it has saved the revocation list
		m.nodes = append(m.nodes, n)
	}
	m.syncAndCheckNodes()
}

// logStep records a step, to be printed on failure.
func (m *modelRun) logStep(format string, args ...any) {
	m.log = append(m.log, fmt.Sprintf("%6.1fs  ", time.Since(m.began).Seconds())+fmt.Sprintf(format, args...))
}

// newName returns an unused name that is not a prefix of another.
func (m *modelRun) newName(prefix string) string {
	m.serial++
	return fmt.Sprintf("%s%05d", prefix, m.serial)
}

// registerExpectedState records that nodes may serve the configuration s from now on.
func (m *modelRun) registerExpectedState(s modelState) {
	for _, r := range s.requests() {
		if !slices.Contains(m.known, r) {
			m.known = append(m.known, r)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, n := range m.nodes {
		allowed := s.allowed(n.hasTurnstile)
		n.denied = slices.DeleteFunc(n.denied, func(r modelRequest) bool { _, ok := allowed[r]; return ok })
	}
}

// write changes the model, and makes the same change in the store as one revision.
func (m *modelRun) write(change func(*modelState), operations ...object) *response {
	m.t.Helper()
	change(&m.state)
	m.registerExpectedState(m.state)
	var r *response
	eventually(m.t, waitTimeout, func() error { // the store may be failing over
		if r = m.c.try("POST", "/batch", object{"operations": operations}); r.err != nil || r.status == 503 {
			return r.checkStatus(200)
		}
		return nil
	}, m.c.control)
	if err := r.checkStatus(200); err != nil {
		m.t.Fatal(err)
	}
	return r
}

// syncAndCheckNodes adds a new marker route, waits for the nodes to serve it, and compares every node with the
// model.
func (m *modelRun) syncAndCheckNodes() {
	m.t.Helper()
	name := m.newName("marker")
	operations := []object{addRoute(name)}
	if m.state.marker != "" {
		operations = append(operations, operation("DELETE", "/routes/"+m.state.marker, nil))
	}
	r := m.write(func(s *modelState) {
		delete(s.routes, s.marker)
		s.marker, s.routes[name] = name, modelRoute{}
	}, operations...)
	m.logStep("    %s is revision %s", name, r.header.Get("X-Sluice-Revision"))
	for _, n := range m.nodes {
		if !n.cutOff {
			status := 200
			if n.lacksGlobal {
				status = 503
			}
			m.await(n, "does not apply the newest write", func() error { return n.try("GET", "/"+name+"/", nil).checkStatus(status) })
			m.checkAllowed(n)
			m.markApplied(n)
			m.c.awaitHeldBack(n.node, func([]any) bool { return true })
		}
	}
}

func (m *modelRun) await(n *modelNode, fault string, check func() error) {
	m.t.Helper()
	eventually(m.t, faultDetectionTimeout, func() error {
		if err := check(); err != nil {
			return fmt.Errorf("%s %s: %w\n%s", n.name, fault, err, n.status.try("GET", "/status", nil).body)
		}
		return nil
	}, n.program)
}

// checkAllowed waits until a node serves all that the model allows.
func (m *modelRun) checkAllowed(n *modelNode) {
	m.t.Helper()
	for r := range m.state.allowed(n.hasTurnstile) {
		excused := n.lacksGlobal && r.path == "/"+m.state.marker+"/"
		if !excused && !slices.Contains(m.staged, r) {
			m.await(n, fmt.Sprint("refuses ", r), func() error { return r.send(n.node).checkStatus(200) })
		}
	}
	for name, c := range m.state.certificates {
		if c.pendingKey == "" {
			n.lastGood[name] = c.commonName
		}
		if want, ok := n.lastGood[name]; ok {
			m.await(n, "has the wrong certificate", func() error {
				if got := n.commonName(name + ".test"); got != want {
					return fmt.Errorf("%s.test: got %s, want %s", name, got, want)
				}
				return nil
			})
		}
	}
}

// markApplied records that a node has the newest revision, so it must deny everything that the model
// denies.
func (m *modelRun) markApplied(n *modelNode) {
	m.t.Helper()
	allowed := m.state.allowed(n.hasTurnstile)
	var denied []modelRequest
	for _, r := range m.known {
		if _, ok := allowed[r]; ok || slices.Contains(m.staged, r) || slices.Contains(n.denied, r) {
			continue
		}
		if r.secret != "" { // secrets are refreshed independently of revisions
			m.await(n, "keeps an old secret", func() error {
				if got := r.send(n.node); got.err != nil || got.status == 200 {
					return fmt.Errorf("%v: status %d, error %v", r, got.status, got.err) //nolint:errorlint // the error may be nil
				}
				return nil
			})
		}
		denied = append(denied, r)
	}
	m.checkRefused(n, denied)
	m.deny(n, denied...)
}

func (m *modelRun) deny(n *modelNode, requests ...modelRequest) {
	m.mu.Lock()
	defer m.mu.Unlock()
	n.denied = append(n.denied, requests...)
}

// checkDenied sends every request that must not pass on a node.
func (m *modelRun) checkDenied(n *modelNode) {
	m.t.Helper()
	m.checkRefused(n, n.denied)
}

// checkRefused fails the test if one of the requests gets 200, or if a watch goroutine has already
// reported a failure.
func (m *modelRun) checkRefused(n *modelNode, requests []modelRequest) {
	m.t.Helper()
	for _, r := range requests {
		if got := r.send(n.node); got.err != nil {
			m.t.Errorf("%s: %v: %v", n.name, r, got.err)
		} else if got.status == 200 {
			m.t.Errorf("%s lets %v pass", n.name, r)
		}
	}
	if m.t.Failed() {
		m.t.Fatalf("status of %s: %s", n.name, n.status.try("GET", "/status", nil).body)
	}
}

// watchDeniedRequests repeatedly sends requests that the node must deny, until ctx is done. It keeps going while the
// node restarts or catches up.
func (m *modelRun) watchDeniedRequests(ctx context.Context, rnd *rand.Rand, n *modelNode) {
	for ; ctx.Err() == nil; sleepContext(ctx, 10*time.Millisecond) {
		m.mu.Lock()
		r := n.denied[len(n.denied)-1-rnd.IntN(1+rnd.IntN(len(n.denied)))] // biased toward recently denied requests
		m.mu.Unlock()
		if r.send(n.node).status != 200 {
			continue
		}
		m.mu.Lock()
		denied := slices.Contains(n.denied, r) // the model may have allowed the request while it was in flight
		m.mu.Unlock()
		if denied {
			m.t.Errorf("%s let %v pass at %.1fs", n.name, r, time.Since(m.began).Seconds())
			return
		}
	}
}

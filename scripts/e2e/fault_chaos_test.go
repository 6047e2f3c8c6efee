package e2e

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
	"github.com/sluice-gateway/sluice/scripts/e2e/relay"
)

// parallelUnlessLongChaos makes the short run of a chaos test parallel. A long run needs the machine's
// cores for itself.
func parallelUnlessLongChaos(t *testing.T) {
	t.Helper()
	if chaosDuration(t) == 0 {
		t.Parallel()
	}
}

// chaosRand returns a generator seeded with CHAOS_SEED, and logs the seed. The default is 1 for a short
// run, and random for a long one.
func chaosRand(t *testing.T) *rand.Rand {
	t.Helper()
	seed := uint64(1)
	if chaosDuration(t) > 0 {
		seed = rand.Uint64N(1e9)
	}
	if text := os.Getenv("CHAOS_SEED"); text != "" {
		var err error
		if seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			t.Fatalf("CHAOS_SEED: %v", err)
		}
	}
	t.Logf("CHAOS_SEED=%d repeats the random choices", seed)
	return rand.New(rand.NewPCG(seed, 1))
}

// goSeeded runs work in a new goroutine with a generator of its own, seeded from parent, so that
// scheduling does not change anyone's choices.
func goSeeded(group *sync.WaitGroup, parent *rand.Rand, work func(rnd *rand.Rand)) {
	rnd := rand.New(rand.NewPCG(parent.Uint64(), 1))
	group.Go(func() { work(rnd) })
}

// chaosNodes is the number of data planes.
// registerCount is the number of values that are written concurrently.
const (
	chaosNodes    = 3
	registerCount = 4
)

// TestChaos writes, reads, rolls out and sends traffic while both planes and the links between them
// fail at random. It checks that no request gets a wrong response, no acknowledged write is lost, a
// node never serves a value older than a write it has confirmed, and all root hashes are equal at the
// end.
//
// A register is the response body of a request-termination plugin, so a read is a request to a data
// plane. Each register has one writer, which waits for all nodes. The history of one register at one
// node must be linearizable: a write takes effect between its start and the response confirming that
// all three nodes have applied it or a later one. Reads from a restarted node that has not caught up
// are not checked. Its disk cache may be older, because the node acknowledged APPLIED and not
// PERSISTED.
func TestChaos(t *testing.T) {
	parallelUnlessLongChaos(t)
	x := newChaos(t)

	var work sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	for _, r := range x.registers {
		goSeeded(&work, x.rnd, func(rnd *rand.Rand) { x.write(ctx, rnd, r) })
	}
	for _, n := range x.nodes {
		work.Go(func() { x.sendTraffic(ctx, n) })
		for range 2 {
			goSeeded(&work, x.rnd, func(rnd *rand.Rand) { x.read(ctx, rnd, n) })
		}
	}
	goSeeded(&work, x.rnd, func(rnd *rand.Rand) { x.churnEntities(ctx, rnd) })
	goSeeded(&work, x.rnd, func(rnd *rand.Rand) { rollOut(ctx, x.c, rnd, x.errorf) })
	work.Go(func() { x.checkHistory(ctx, stop) })

	// Record some writes and reads before the first fault.
	eventually(t, waitTimeout, func() error {
		if x.waited.Load() == 0 || x.reads.Load() == 0 {
			return fmt.Errorf("%d writes were waited for, %d reads are in the history", x.waited.Load(), x.reads.Load())
		}
		return nil
	}, x.c.control)

	if length := chaosDuration(t); length > 0 {
		x.injectRandomFaults(ctx, length)
	} else {
		x.injectEachFault(ctx)
	}

	stop()
	work.Wait()
	x.restoreLinks()
	checkRollouts(x.c)
	x.c.awaitEqualRootHashes()
	x.checkFinalState()
}

type chaos struct {
	t         *testing.T
	c         *cluster
	rnd       *rand.Rand // chooses the faults
	began     time.Time
	registers []*register
	nodes     []*chaosNode
	control   sync.RWMutex // write-locked while the control plane is down

	requests, failures, reads, writes, waited, restarts atomic.Int64
	faultCounts                                         map[string]int
	faultLog                                            []string // faults in chronological order
}

// chaosNode is a data plane and the relay through which it connects to the control plane.
type chaosNode struct {
	*node
	link *relay.Relay
	// syncEpoch is odd while the node restarts or catches up. It is incremented when the process exits,
	// and again when the new process has the current configuration.
	syncEpoch atomic.Int64
	// downEpoch is odd while the process is stopped or suspended. It is incremented at the start and at
	// the end of each such period.
	downEpoch atomic.Int64

	mu    sync.Mutex
	reads map[string][]registerRead // keyed by register name
}

// register is one value and the history of its writes.
type register struct {
	name, plugin string

	mu     sync.Mutex
	writes []registerWrite
}

type registerWrite struct {
	value        string
	start, end   int64 // nanoseconds since the test began; end is 0 until all nodes have applied the write
	acknowledged bool
}

func newChaos(t *testing.T) *chaos {
	t.Helper()
	x := &chaos{t: t, c: newCluster(t, 0), rnd: chaosRand(t), began: time.Now(), faultCounts: map[string]int{}}
	// Add the route before the nodes start, because they may fall back to their oldest cached
	// configuration.
	up := newEcho(t, "up")
	x.c.addService("one", up.URL, "/one")
	for range chaosNodes {
		n, link := x.c.addRelayedNode()
		x.nodes = append(x.nodes, &chaosNode{node: n, link: link, reads: map[string][]registerRead{}})
	}
	for i := range registerCount {
		r := &register{name: fmt.Sprintf("reg%d", i)}
		x.c.addService(r.name, up.URL, "/"+r.name)
		first := r.name + "-0"
		r.plugin = x.c.must("POST", "/services/"+r.name+"/plugins", object{
			"name": "request-termination", "config": object{"status_code": 200, "body": first, "content_type": "text/plain"},
		}, 201, waitForAll).text("id")
		r.writes = []registerWrite{{value: first, start: 0, end: x.now(), acknowledged: true}}
		x.registers = append(x.registers, r)
	}
	return x
}

func (x *chaos) now() int64 { return time.Since(x.began).Nanoseconds() }

func (x *chaos) errorf(format string, args ...any) {
	if x.failures.Add(1) <= 20 {
		x.t.Errorf(format, args...)
	}
}

// write updates a register repeatedly.
func (x *chaos) write(ctx context.Context, rnd *rand.Rand, r *register) {
	for i := 1; ctx.Err() == nil; i++ {
		value := fmt.Sprintf("%s-%d", r.name, i)
		r.mu.Lock()
		r.writes = append(r.writes, registerWrite{value: value, start: x.now()})
		r.mu.Unlock()

		reply := x.c.try("PATCH", "/plugins/"+r.plugin, object{"config": object{"body": value}}, headers{"X-Sluice-Wait", "all", "X-Sluice-Wait-Timeout", "3"})
		end := x.now()

		r.mu.Lock()
		last := &r.writes[len(r.writes)-1]
		switch {
		case reply.checkStatus(200) == nil:
			x.writes.Add(1)
			last.acknowledged = true
			if reply.header.Get("X-Sluice-Applied") == fmt.Sprintf("%d/%d", chaosNodes, chaosNodes) {
				x.waited.Add(1)
				for j := len(r.writes) - 1; j >= 0 && r.writes[j].end == 0; j-- {
					r.writes[j].end = end
				}
			}
			r.mu.Unlock()
		case reply.err == nil && reply.status < 500:
			r.mu.Unlock()
			x.errorf("a write of %s: %v", r.name, reply.checkStatus(200))
		default:
			r.mu.Unlock()
			x.resolveWrite(ctx, r)
		}

		sleepContext(ctx, time.Duration(rnd.IntN(60))*time.Millisecond) // limits the write rate
	}
}

// resolveWrite determines whether a write without a response was committed. In either case, all earlier
// acknowledged writes must be present.
func (x *chaos) resolveWrite(ctx context.Context, r *register) {
	var got *response
	err := process.Poll(context.WithoutCancel(ctx), func() error {
		x.control.RLock()
		defer x.control.RUnlock()
		got = x.c.try("GET", "/plugins/"+r.plugin, nil)
		return got.checkStatus(200)
	})
	if err != nil {
		x.errorf("%s is gone: %v", r.name, err)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	value := got.text("config", "body")
	n := len(r.writes)
	switch value {
	case r.writes[n-1].value:
		r.writes[n-1].acknowledged = true
	case r.writes[n-2].value:
		r.writes = r.writes[:n-1]
	default:
		x.errorf("%s is %s; acknowledged was %s, sent %s", r.name, value, r.writes[n-2].value, r.writes[n-1].value)
	}
}

// read reads random registers from a node until ctx is done.
func (x *chaos) read(ctx context.Context, rnd *rand.Rand, n *chaosNode) {
	for ctx.Err() == nil {
		r := x.registers[rnd.IntN(len(x.registers))]
		life, start := n.syncEpoch.Load(), x.now()
		got := n.try("GET", "/"+r.name, nil)
		end := x.now()
		if got.checkStatus(200) == nil && life%2 == 0 && n.syncEpoch.Load() == life {
			x.reads.Add(1)
			n.mu.Lock()
			n.reads[r.name] = append(n.reads[r.name], registerRead{string(got.body), start, end})
			n.mu.Unlock()
		}
		time.Sleep(10 * time.Millisecond) // limits the request rate
	}
}

// sendTraffic sends requests to a node, which must respond correctly whenever its process is running.
func (x *chaos) sendTraffic(ctx context.Context, n *chaosNode) {
	for ctx.Err() == nil {
		alive := n.downEpoch.Load()
		got := n.try("GET", "/one", nil)
		if alive%2 == 0 && n.downEpoch.Load() == alive {
			x.requests.Add(1)
			if got.checkStatus(200) != nil || !strings.Contains(string(got.body), `"name":"up"`) {
				x.errorf("%s: %v %.100s", n.label, got.checkStatus(200), got.body)
			}
		} else if got.err == nil && (got.status != 200 || !strings.Contains(string(got.body), `"name":"up"`)) && got.status != 404 && got.status != 503 {
			x.errorf("%s answers while it starts or ends: %d %.100s", n.label, got.status, got.body)
		}
		time.Sleep(5 * time.Millisecond) // limits the request rate
	}
}

// churnEntities creates and deletes unrelated entities, occasionally many at a time.
func (x *chaos) churnEntities(ctx context.Context, rnd *rand.Rand) {
	for i := 0; ctx.Err() == nil; i++ {
		many := 1
		if rnd.IntN(10) == 0 {
			many = 50
		}
		for j := range many {
			name := fmt.Sprintf("extra%d", (i*7+j)%300)
			if rnd.IntN(3) == 0 {
				_ = x.c.try("DELETE", "/routes/"+name, nil)
			} else {
				_ = x.c.try("PUT", "/routes/"+name, object{
					"service": object{"name": "one"},
					"paths":   []string{"/" + name},
					"tags":    []string{strings.Repeat("t", 1+rnd.IntN(2000))},
				})
			}
		}
		time.Sleep(100 * time.Millisecond) // limits the write rate
	}
}

// injectEachFault injects every kind of fault once, briefly and in random order.
func (x *chaos) injectEachFault(ctx context.Context) {
	for _, kind := range x.rnd.Perm(len(x.faults(ctx, nil, 0, 0))) {
		n := x.nodes[x.rnd.IntN(len(x.nodes))]
		length := time.Duration(x.rnd.IntN(500)) * time.Millisecond
		x.inject(ctx, n, x.faults(ctx, n, length, length)[kind])
	}
}

// injectRandomFaults injects one fault after another for the given time.
func (x *chaos) injectRandomFaults(ctx context.Context, length time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, length)
	defer cancel()
	for ctx.Err() == nil {
		n := x.nodes[x.rnd.IntN(len(x.nodes))]
		short := time.Duration(x.rnd.IntN(2000)) * time.Millisecond
		// Make 30% of the faults last long enough to be detected, unless the run is about to end. If
		// all faults were long, no write would ever be confirmed by all nodes.
		long := short
		if end, _ := ctx.Deadline(); x.rnd.IntN(10) < 3 && time.Until(end) > 25*time.Second {
			long += 20 * time.Second
		}
		faults := x.faults(ctx, n, short, long)
		x.inject(ctx, n, faults[x.rnd.IntN(len(faults))])
	}
}

type chaosFault struct {
	name string
	run  func()
}

// faults lists every kind of fault. The control plane is down for short, and n or its link for long.
func (x *chaos) faults(ctx context.Context, n *chaosNode, short, long time.Duration) []chaosFault {
	return []chaosFault{
		{"control plane killed", func() { x.restartControl(ctx, true, short) }},
		{"control plane stopped", func() { x.restartControl(ctx, false, short) }},
		{"node killed", func() { x.restartNode(ctx, n, true, false) }},
		{"node stopped", func() { x.restartNode(ctx, n, false, false) }},
		{"cache damaged", func() { x.restartNode(ctx, n, true, true) }},
		{"both killed", func() {
			x.control.Lock()
			x.c.control.kill()
			x.restartNodeWhile(ctx, n, true, false, func() { x.startControl(); x.control.Unlock() })
		}},
		{"node frozen", func() { x.freeze(ctx, n, long) }},
		{"link stalls", func() { n.link.Set(relay.Stall); sleepContext(ctx, long); n.link.Set(relay.Pass) }},
		{"old connections stall", func() { n.link.SetOld(relay.Stall); sleepContext(ctx, long) }},
		{"link trickles", func() { n.link.Set(relay.Trickle); sleepContext(ctx, long); n.link.Set(relay.Pass) }},
		{"link is refused", func() { n.link.Set(relay.Refuse); sleepContext(ctx, long); n.link.Set(relay.Pass) }},
		{"link is cut", func() { n.link.Cut() }},
		{"links flap", func() {
			for range 3 {
				n.link.Set(relay.Refuse)
				sleepContext(ctx, 200*time.Millisecond)
				n.link.Set(relay.Pass)
				sleepContext(ctx, 200*time.Millisecond)
			}
		}},
	}
}

func (x *chaos) inject(ctx context.Context, n *chaosNode, fault chaosFault) {
	x.faultCounts[fault.name]++
	began := x.now()
	fault.run()
	x.faultLog = append(x.faultLog, fmt.Sprintf("%v to %v: %s (%s)", time.Duration(began), time.Duration(x.now()), fault.name, n.label))
	// Half of the faults start before the cluster has recovered from the previous one.
	if x.rnd.IntN(2) == 0 {
		sleepContext(ctx, time.Second)
	}
}

func (x *chaos) restartControl(ctx context.Context, kill bool, downtime time.Duration) {
	x.control.Lock()
	defer x.control.Unlock()
	if kill {
		x.c.control.kill()
	} else {
		x.c.control.stop()
	}
	sleepContext(ctx, downtime)
	x.startControl()
}

func (x *chaos) startControl() {
	x.c.control.start()
	x.c.awaitAdminAPI()
	x.restarts.Add(1)
}

// freeze suspends a node's process for d.
func (x *chaos) freeze(ctx context.Context, n *chaosNode, d time.Duration) {
	n.downEpoch.Add(1)
	if err := n.proc.Signal(syscall.SIGSTOP); err != nil {
		x.errorf("%v", err)
	}
	sleepContext(ctx, d)
	if err := n.proc.Signal(syscall.SIGCONT); err != nil {
		x.errorf("%v", err)
	}
	n.downEpoch.Add(1)
}

func (x *chaos) restartNode(ctx context.Context, n *chaosNode, kill, damage bool) {
	x.restartNodeWhile(ctx, n, kill, damage, func() {})
}

// restartNodeWhile restarts a node, calls afterStart, and waits until the node has caught up.
func (x *chaos) restartNodeWhile(ctx context.Context, n *chaosNode, kill, damage bool, afterStart func()) {
	n.syncEpoch.Add(1)
	n.downEpoch.Add(1)
	if kill {
		n.kill()
	} else {
		n.stop()
	}
	if damage {
		x.corruptCache(n)
	}
	sleepContext(ctx, time.Duration(x.rnd.IntN(300))*time.Millisecond)

	n.start()
	n.awaitReady()
	n.downEpoch.Add(1)
	afterStart()

	// From here on, the node must not serve anything older than the control plane's current revision.
	x.control.RLock()
	defer x.control.RUnlock()
	revision := x.c.must("PATCH", "/services/one", object{"tags": []string{fmt.Sprint(x.now())}}, 200).header.Get("X-Sluice-Revision")
	eventually(x.t, 2*time.Minute, func() error {
		r := n.status.try("GET", "/status", nil)
		if err := r.checkStatus(200); err != nil {
			return err
		}
		at, _ := r.field("configuration", "position", "revision").(float64)
		if at < float64(parseInt(revision)) {
			return fmt.Errorf("the node is at %v, not at %s", at, revision)
		}
		return nil
	}, n.program)

	n.syncEpoch.Add(1)
	x.restarts.Add(1)
}

// corruptCache flips a bit in one of the node's cache files.
func (x *chaos) corruptCache(n *chaosNode) {
	files := n.cacheFiles()
	path := files[x.rnd.IntN(len(files))]
	data, err := os.ReadFile(path)
	if err != nil || len(data) == 0 {
		return
	}
	data[x.rnd.IntN(len(data))] ^= 1 << x.rnd.IntN(8)
	if err := os.WriteFile(path, data, 0o600); err != nil {
		x.t.Fatal(err)
	}
}

// restoreLinks makes the relays of all nodes forward traffic again.
func (x *chaos) restoreLinks() {
	for _, n := range x.nodes {
		n.link.Set(relay.Pass)
	}
}

// registerRead is the value and the start and end time of one read.
type registerRead struct {
	value      string
	start, end int64
}

// linearizable checks the reads of a single-writer register, whose writes have a known order. The
// history is linearizable if no read returns a write that had not started, misses a write that
// completed before the read began, or returns an older value than an earlier, completed read. writes
// must be sorted by start time.
func linearizable(writes []registerWrite, reads []registerRead) error {
	writeIndex := make(map[string]int, len(writes))
	for i, w := range writes {
		writeIndex[w.value] = i
	}

	byStart := slices.SortedFunc(slices.Values(reads), func(a, b registerRead) int { return cmp.Compare(a.start, b.start) })
	byEnd := slices.SortedFunc(slices.Values(reads), func(a, b registerRead) int { return cmp.Compare(a.end, b.end) })
	seen, ended := -1, 0 // seen is the index of the newest write returned by a completed read
	done := -1           // index of the newest write that completed before the read began

	for _, r := range byStart {
		i, ok := writeIndex[r.value]
		if !ok {
			return fmt.Errorf("%q was never written", r.value)
		}

		for ; ended < len(byEnd) && byEnd[ended].end < r.start; ended++ {
			seen = max(seen, writeIndex[byEnd[ended].value])
		}
		for done+1 < len(writes) && writes[done+1].end != 0 && writes[done+1].end < r.start {
			done++
		}

		switch {
		case writes[i].start > r.end:
			return fmt.Errorf("%s was read at %v and written at %v", r.value, time.Duration(r.end), time.Duration(writes[i].start))
		case i < done:
			return fmt.Errorf("%s was read at %v, and %s had been applied by all at %v",
				r.value, time.Duration(r.start), writes[done].value, time.Duration(writes[done].end))
		case i < seen:
			return fmt.Errorf("%s was read at %v after %s", r.value, time.Duration(r.start), writes[seen].value)
		}
	}
	return nil
}

// TestLinearizable checks that the linearizable function accepts valid histories and rejects invalid
// ones.
func TestLinearizable(t *testing.T) {
	t.Parallel()
	writes := []registerWrite{{value: "a", start: 0, end: 10}, {value: "b", start: 20, end: 30}, {value: "c", start: 40}}
	for name, test := range map[string]struct {
		reads []registerRead
		good  bool
	}{
		"in order":                {[]registerRead{{"a", 12, 13}, {"b", 31, 32}, {"c", 50, 51}}, true},
		"during a write":          {[]registerRead{{"a", 21, 22}, {"b", 23, 24}}, true},
		"at the same time":        {[]registerRead{{"b", 21, 25}, {"a", 22, 24}}, true},
		"back during a write":     {[]registerRead{{"b", 21, 22}, {"a", 23, 24}}, false},
		"old after a write":       {[]registerRead{{"a", 31, 32}}, false},
		"never written":           {[]registerRead{{"x", 31, 32}}, false},
		"before it was written":   {[]registerRead{{"c", 31, 32}}, false},
		"never applied by all":    {[]registerRead{{"b", 1000, 1001}}, true},
		"back from what was seen": {[]registerRead{{"c", 50, 51}, {"b", 1000, 1001}}, false},
	} {
		if err := linearizable(writes, test.reads); (err == nil) != test.good {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// checkHistory checks the history periodically and stops the run at the first violation, so that the
// relevant lines are at the end of the process logs.
func (x *chaos) checkHistory(ctx context.Context, stop context.CancelFunc) {
	every := time.NewTicker(5 * time.Second)
	defer every.Stop()
	for {
		select {
		case <-every.C:
		case <-ctx.Done():
			return
		}
		for _, r := range x.registers {
			for _, n := range x.nodes {
				// Copy the reads first, so that every value they returned is among the copied writes.
				n.mu.Lock()
				reads := slices.Clone(n.reads[r.name])
				n.mu.Unlock()
				r.mu.Lock()
				writes := slices.Clone(r.writes)
				r.mu.Unlock()
				if err := linearizable(writes, reads); err != nil {
					stop()
					return
				}
			}
		}
	}
}

// checkFinalState checks the history, and that the last acknowledged writes are present.
func (x *chaos) checkFinalState() {
	x.t.Helper()
	for _, r := range x.registers {
		last := r.writes[len(r.writes)-1]
		if got := x.c.get("/plugins/"+r.plugin).text("config", "body"); got != last.value {
			x.t.Errorf("%s is %s in the end, acknowledged was %s", r.name, got, last.value)
		}
		for _, n := range x.nodes {
			if got := string(n.get("/" + r.name).body); got != last.value {
				x.t.Errorf("%s is %s at %s in the end, acknowledged was %s", r.name, got, n.label, last.value)
			}
			if err := linearizable(r.writes, n.reads[r.name]); err != nil {
				x.t.Errorf("the history of %s at %s is not linearizable: %v", r.name, n.label, err)
			}
		}
	}
	if x.t.Failed() {
		x.t.Logf("the last faults:\n%s", strings.Join(x.faultLog[max(0, len(x.faultLog)-30):], "\n"))
	}
	x.t.Logf("%d requests, %d writes of which %d were waited for by all, %d reads in the history, %d restarts; faults %v",
		x.requests.Load(), x.writes.Load(), x.waited.Load(), x.reads.Load(), x.restarts.Load(), x.faultCounts)
	if x.requests.Load() == 0 || x.waited.Load() == 0 || x.reads.Load() == 0 {
		x.t.Error("the run shows nothing")
	}
}

package e2e

import (
	"fmt"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

// killCount returns the number of kills in TestKilledControlPlane, from the KILLS variable that make
// chaos sets.
func killCount(t *testing.T) int {
	t.Helper()
	if text := os.Getenv("KILLS"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil {
			t.Fatalf("KILLS: %v", err)
		}
		return n
	}
	return 10
}

// sequenceWriter repeatedly writes an increasing number to its own service. Occasionally it creates or
// deletes a consumer with credentials, which changes several entities in one revision.
type sequenceWriter struct {
	name           string
	sent, written  int    // last number sent, and last number acknowledged
	revision       uint64 // revision of the last acknowledged write
	consumer       string // name of the consumer that may exist
	consumerExists bool   // the consumer's creation was acknowledged, and it has not been deleted
	unacknowledged bool   // the last request got no response
}

// keysPerConsumer is the number of credentials of each consumer.
const keysPerConsumer = 5

func (p *sequenceWriter) write(c *client) error {
	p.sent++
	r := c.try("PUT", "/services/"+p.name, object{"host": "h", "path": "/" + strconv.Itoa(p.sent), "tags": []string{"v" + strconv.Itoa(p.sent)}})
	if err := r.checkStatus(200); err != nil {
		return err
	}
	p.written = p.sent
	var err error
	if p.revision, err = strconv.ParseUint(r.header.Get("X-Sluice-Revision"), 10, 64); err != nil {
		return err
	}

	if p.consumerExists {
		p.unacknowledged = true
		if err := c.try("DELETE", "/consumers/"+p.consumer, nil).checkStatus(204); err != nil {
			return err
		}
		p.consumerExists, p.unacknowledged = false, false
		return nil
	}

	p.consumer = fmt.Sprintf("%s-%d", p.name, p.sent)
	p.unacknowledged = true
	if err := c.try("PUT", "/consumers/"+p.consumer, object{}).checkStatus(200); err != nil {
		return err
	}
	for i := range keysPerConsumer {
		if err := c.try("POST", "/consumers/"+p.consumer+"/key-auth", object{"key": fmt.Sprintf("%s-%d", p.consumer, i)}).checkStatus(201); err != nil {
			return err
		}
	}
	p.consumerExists, p.unacknowledged = true, false
	return nil
}

// check compares the restarted control plane's state with the acknowledged writes.
func (p *sequenceWriter) check(t *testing.T, c *client) {
	t.Helper()
	if p.sent == 0 {
		return
	}
	r := c.try("GET", "/services/"+p.name, nil)
	if r.err == nil && r.status == 404 && p.written == 0 {
		return
	}
	if err := r.checkStatus(200); err != nil {
		t.Fatalf("%s: %v", p.name, err)
	}
	got, _ := strconv.Atoi(r.text("path")[1:])
	if got != p.written && got != p.sent {
		t.Errorf("%s is %d; %d was acknowledged and %d was sent", p.name, got, p.written, p.sent)
	}
	tags, _ := r.field("tags").([]any)
	if len(tags) != 1 || tags[0] != "v"+strconv.Itoa(got) {
		t.Errorf("%s is half of two writes: path %d, tags %v", p.name, got, tags)
	}
	p.sent, p.written = got, got
	p.checkConsumer(t, c)
}

// checkConsumer checks that the consumer and its credentials were deleted atomically.
func (p *sequenceWriter) checkConsumer(t *testing.T, c *client) {
	t.Helper()
	if p.consumer == "" {
		return
	}
	exists := c.try("GET", "/consumers/"+p.consumer, nil).checkStatus(200) == nil
	keys := 0
	for i := range keysPerConsumer {
		r := c.try("GET", fmt.Sprintf("/key-auths/%s-%d", p.consumer, i), nil)
		if r.checkStatus(200) == nil {
			keys++
		}
	}
	switch {
	case p.consumerExists && !p.unacknowledged && (!exists || keys != keysPerConsumer):
		t.Errorf("consumer %s was acknowledged with %d credentials: there %v with %d", p.consumer, keysPerConsumer, exists, keys)
	case !exists && keys > 0:
		t.Errorf("consumer %s is gone and %d of its credentials are there", p.consumer, keys)
	case !p.consumerExists && !p.unacknowledged && exists:
		t.Errorf("consumer %s is there again after its removal", p.consumer)
	case p.unacknowledged && p.consumerExists && exists && keys != keysPerConsumer:
		t.Errorf("consumer %s lost %d of its credentials", p.consumer, keysPerConsumer-keys)
	}
	if exists {
		c.must("DELETE", "/consumers/"+p.consumer, nil, 204)
	}
	p.consumer, p.consumerExists, p.unacknowledged = "", false, false
}

// TestKilledControlPlane sends SIGKILL at random points during writes. Every acknowledged write must
// survive, none may be partial, and the data plane must keep serving and converge to the same
// configuration.
func TestKilledControlPlane(t *testing.T) {
	parallelUnlessLongChaos(t)
	c := newCluster(t, 1)
	n := c.nodes[0]
	up := newEcho(t, "up")
	c.addService("steady", up.URL, "/steady")

	writers := make([]*sequenceWriter, 4)
	for i := range writers {
		writers[i] = &sequenceWriter{name: "pen" + strconv.Itoa(i)}
	}

	acknowledged := 0
	traffic := n.startTraffic(t, "/steady", "up")
	rounds := killCount(t)
	rnd := chaosRand(t)
	for round := range rounds {
		var work sync.WaitGroup
		var completed atomic.Int64
		for _, p := range writers {
			work.Go(func() {
				for p.write(c.client) == nil {
					completed.Add(1)
				}
			})
		}

		// Kill anywhere between the process's first write and about its hundredth. A call of write makes 2 or 7.
		calls := rnd.Int64N(25)
		testkit.WaitFor(t, "the writes before the kill", func() bool { return completed.Load() >= calls })
		c.control.kill()
		work.Wait()
		if round == 0 {
			n.awaitDisconnected(waitTimeout, "")
		}

		c.control.start()
		c.awaitAdminAPI()
		for _, p := range writers {
			acknowledged += p.written
			p.check(t, c.client)
		}
		if t.Failed() {
			t.Fatalf("in round %d", round)
		}
	}

	traffic.stopAndCheck()
	t.Logf("%d kills", rounds)
	if acknowledged == 0 {
		t.Error("nothing was written between the kills")
	}

	c.must("POST", "/services/steady/routes", form("paths[]", "/last"), 201)
	n.awaitRoute("/last")
	c.awaitEqualRootHashes()
}

package proxy_test

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/server"
	"github.com/sluice-gateway/sluice/shared/settings"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// udpTarget starts a server that responds with its own address and the sender's, unless the datagram is its address.
func udpTarget(t *testing.T) string {
	t.Helper()
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = socket.Close() })
	address := socket.LocalAddr().String()
	go func() {
		b := make([]byte, 64)
		for n, from, err := socket.ReadFrom(b); err == nil; n, from, err = socket.ReadFrom(b) {
			if string(b[:n]) != address {
				_, _ = socket.WriteTo(fmt.Append(nil, address, " ", from), from)
			}
		}
	}()
	return address
}

// A session stays with a target that is draining until that stops replying, and leaves a deleted one at once.
func TestUDPSessionFollowsItsTarget(t *testing.T) {
	t.Parallel()
	first, second, third := udpTarget(t), udpTarget(t), udpTarget(t)
	g := newGateway(t, nil)
	address := g.startServer(server.Options{Handler: g.proxy, Streams: []settings.Listener{{Network: "udp", Address: "127.0.0.1:0", IP: "127.0.0.1"}}})[0]
	client, err := net.Dial("udp", address.String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = client.Close() }()
	setWeights := func(weights map[string]int) {
		changes := []config.Change{
			g.put("upstreams", 1, `"name":"pool"`), g.put("services", 1, `"url":"udp://pool:1"`),
			g.put("routes", 1, `"protocols":["udp"],"sources":[{"ip":"127.0.0.1"}],"service":1`),
		}
		for target, weight := range weights {
			changes = append(changes, g.put("targets", len(changes), `"upstream":{"id":%q},"target":%q,"weight":%d`, numberedID(1), target, weight))
		}
		g.serve(changes...)
	}
	send := func(datagram string, timeout time.Duration) (target, session string) {
		_ = client.SetDeadline(time.Now().Add(timeout))
		_, _ = client.Write([]byte(datagram))
		reply := make([]byte, 64)
		n, _ := client.Read(reply)
		_, _ = fmt.Sscan(string(reply[:n]), &target, &session)
		return target, session
	}

	setWeights(map[string]int{first: 1})
	_, session := send("hello", testkit.Timeout)
	setWeights(map[string]int{first: 0, second: 1})
	if target, got := send("hello", testkit.Timeout); target != first || got != session {
		t.Errorf("while its target drains: got session %s at %s, want %s at %s", got, target, session, first)
	}
	setWeights(map[string]int{second: 1})
	if target, _ := send("hello", testkit.Timeout); target != second {
		t.Errorf("after its target was deleted: the datagram went to %s, want %s", target, second)
	}
	setWeights(map[string]int{second: 0, third: 1})
	testkit.WaitFor(t, "the session to leave a silent target", func() bool {
		target, _ := send(second, 100*time.Millisecond)
		return target == third
	})
}

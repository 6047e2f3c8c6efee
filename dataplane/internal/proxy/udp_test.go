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

// udpTarget starts a server that responds to each datagram with its own address and the sender's.
func udpTarget(t *testing.T) string {
	t.Helper()
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = socket.Close() })
	go func() {
		b := make([]byte, 64)
		for _, from, err := socket.ReadFrom(b); err == nil; _, from, err = socket.ReadFrom(b) {
			_, _ = socket.WriteTo(fmt.Append(nil, socket.LocalAddr(), " ", from), from)
		}
	}()
	return socket.LocalAddr().String()
}

// A session outlives other changes of its upstream. Once its target is deleted, the next datagram goes to another.
func TestUDPSessionFollowsItsTarget(t *testing.T) {
	t.Parallel()
	first, second := udpTarget(t), udpTarget(t)
	g := newGateway(t, nil)
	address := g.startServer(server.Options{Handler: g.proxy, Streams: []settings.Listener{{Network: "udp", Address: "127.0.0.1:0", IP: "127.0.0.1"}}})[0]
	client, err := net.Dial("udp", address.String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = client.Close() }()
	sendWith := func(targets ...string) (target, session string) {
		t.Helper()
		entities := []config.Change{
			g.put("upstreams", 1, `"name":"pool"`), g.put("services", 1, `"url":"udp://pool:1"`),
			g.put("routes", 1, `"protocols":["udp"],"sources":[{"ip":"127.0.0.1"}],"service":1`),
		}
		for i, target := range targets {
			entities = append(entities, g.put("targets", i+1, `"upstream":{"id":%q},"target":%q`, numberedID(1), target))
		}
		g.serve(entities...)
		_ = client.SetDeadline(time.Now().Add(testkit.Timeout))
		_, _ = client.Write([]byte("hello"))
		reply := make([]byte, 64)
		n, err := client.Read(reply)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = fmt.Sscan(string(reply[:n]), &target, &session)
		return target, session
	}

	_, session := sendWith(first)
	if target, got := sendWith(first, second); target != first || got != session {
		t.Errorf("after a target was added: got session %s at %s, want %s at %s", got, target, session, first)
	}
	if target, _ := sendWith(second); target != second {
		t.Errorf("after its target was deleted: the datagram went to %s, want %s", target, second)
	}
}

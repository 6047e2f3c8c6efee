package sink_test

import (
	"bufio"
	"net"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk/queue"
	"github.com/sluice-gateway/sluice/shared/pdk/sink"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// The entries that a failed connection has not delivered count as lost, without further traffic.
func TestUnacknowledgedEntriesAreLost(t *testing.T) {
	const delivered, dropped = 200, 150
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	feed := sink.NewStreamFeed(queue.Options{Config: sink.BestEffortQueueConfig(1)}, sink.StreamOptions{Address: l.Addr().String()})
	defer func() { _ = feed.Close() }()
	put := func(n int) {
		for range n {
			feed.Put(&queue.Entry{B: []byte("entry\n")})
		}
	}
	put(delivered)
	_ = l.SetDeadline(time.Now().Add(testkit.Timeout))
	server, err := l.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = server.Close() }()
	lines := bufio.NewReader(server)
	for range delivered {
		if _, err := lines.ReadString('\n'); err != nil {
			t.Fatal(err)
		}
	}
	_, _ = server.Write([]byte{0}) // carries any delayed acknowledgment

	testkit.Silence(t, server)
	put(dropped)
	testkit.WaitFor(t, "the writes", func() bool { return feed.Counts().Sent == delivered+dropped })
	_ = server.SetLinger(0)
	_ = server.Close()
	testkit.WaitFor(t, "the loss to be counted", func() bool { return feed.Counts().Lost > 0 })
	if got := feed.Counts().Lost; got != dropped {
		t.Errorf("Lost = %d, want %d", got, dropped)
	}
}

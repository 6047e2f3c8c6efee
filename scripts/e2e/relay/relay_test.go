package relay_test

import (
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/relay"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// startEcho starts a TCP echo server and returns its address.
func startEcho(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() { _, _ = io.Copy(c, c); _ = c.Close() }()
		}
	}()
	return l.Addr().String()
}

func roundTrip(c net.Conn, text string, within time.Duration) (string, error) {
	if _, err := io.WriteString(c, text); err != nil {
		return "", err
	}
	_ = c.SetReadDeadline(time.Now().Add(within))
	b := make([]byte, len(text))
	n, err := io.ReadFull(c, b)
	return string(b[:n]), err
}

// longText takes minutes to trickle through.
var longText = strings.Repeat("x", 1000)

// checkTrickles checks that at most one byte arrives at once, and one more per second.
func checkTrickles(t *testing.T, name string, c net.Conn) {
	t.Helper()
	began := time.Now()
	got, err := roundTrip(c, longText, 100*time.Millisecond)
	most := 1 + int(time.Since(began).Seconds())
	if !errors.Is(err, os.ErrDeadlineExceeded) || len(got) > most {
		t.Errorf("%s gave %d bytes and %v, want at most %d and a timeout", name, len(got), err, most)
	}
}

func TestModes(t *testing.T) {
	r, err := relay.New(startEcho(t))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Close() }()

	dial := func() net.Conn {
		c, err := net.Dial("tcp", r.Address())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		return c
	}

	c := dial()
	if got, err := roundTrip(c, "hello", testkit.Timeout); got != "hello" {
		t.Fatalf("got %q %v", got, err)
	}
	if r.Bytes() != 10 {
		t.Errorf("%d bytes were counted, want 10", r.Bytes())
	}

	r.SetOld(relay.Stall)
	if got, err := roundTrip(c, "stall", 100*time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a stalled connection gave %q %v", got, err)
	}
	if got, err := roundTrip(dial(), "other", testkit.Timeout); got != "other" {
		t.Errorf("a new connection gave %q %v", got, err)
	}

	r.Set(relay.Pass)
	if got, err := roundTrip(c, "again", testkit.Timeout); got != "stall" {
		t.Errorf("after the stall came %q %v", got, err)
	}

	// The new mode also applies to a read that is already blocked.
	late := dial()
	if got, err := roundTrip(late, "ready", testkit.Timeout); got != "ready" {
		t.Fatalf("got %q %v", got, err)
	}
	r.Set(relay.Trickle)
	checkTrickles(t, "an existing connection", late)
	slow := dial()
	checkTrickles(t, "a new connection", slow)

	r.Set(relay.Refuse)
	if _, err := roundTrip(dial(), "x", testkit.Timeout); err == nil {
		t.Error("a refused connection answers")
	}
	if _, err := roundTrip(slow, longText, testkit.Timeout); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a cut connection gave %v, want it closed", err)
	}
}

func TestDistanceDoesNotLimitThroughput(t *testing.T) {
	r, err := relay.New(startEcho(t))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Close() }()
	r.Set(relay.Distant)
	c, err := net.Dial("tcp", r.Address())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()

	// One read of 32 KiB for each distance would take 50 seconds.
	text := strings.Repeat("0123456789a", 1_500_000)
	began := time.Now()
	_ = c.SetDeadline(began.Add(10 * time.Second))
	if got, err := roundTrip(c, text, 10*time.Second); got != text {
		t.Fatalf("got %d bytes and %v, want the %d that were sent, in order", len(got), err, len(text))
	}

	began = time.Now()
	if got, err := roundTrip(c, "x", testkit.Timeout); got != "x" {
		t.Fatalf("got %q %v", got, err)
	}
	if took := time.Since(began); took < relay.Distance {
		t.Errorf("a round trip took %v, want at least %v", took, relay.Distance)
	}
}

package handshake

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
)

func TestFailuresAreBoundedAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Failures
		for _, peers := range []int{1, 10 * maxFailures, 2} {
			var out strings.Builder
			log := hclog.New(&hclog.LoggerOptions{Output: &out})
			for i := range 3 * peers {
				peer := Peer{IP: fmt.Sprint("192.0.2.", i%peers)}
				f.Log(log, peer, "refused")
				f.Add(Failure{Peer: peer, Reason: "refused"})
			}
			want := min(peers, maxFailures)
			if got := strings.Count(out.String(), "\n"); got != want {
				t.Errorf("%d peers: %d log entries, want %d", peers, got, want)
			}
			f.Remove(Peer{IP: "192.0.2.0"})
			if got := len(f.List()); got != want-1 {
				t.Errorf("%d peers, of which one recovered: %d failures, want %d", peers, got, want-1)
			}
			time.Sleep(2 * logInterval)
		}
	})
}

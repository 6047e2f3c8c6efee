package sink_test

import (
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/queue"
	"github.com/sluice-gateway/sluice/shared/pdk/sink"
)

func TestConcurrentSendsReuseConnections(t *testing.T) {
	const senders = 250
	var (
		mu      sync.Mutex
		clients = map[string]bool{}
		calls   int
		rounds  = []chan struct{}{make(chan struct{}), make(chan struct{})}
	)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		mu.Lock()
		clients[r.RemoteAddr] = true
		allArrived := rounds[calls/senders]
		calls++
		if calls%senders == 0 {
			close(allArrived)
		}
		mu.Unlock()

		select {
		case <-allArrived:
		case <-r.Context().Done():
		}
	}))
	defer server.Close()
	output := sink.NewHTTP(sink.HTTPOptions{URL: server.URL, Header: http.Header{}})
	defer func() { _ = output.Close() }()

	for range rounds {
		var sends sync.WaitGroup
		for range senders {
			sends.Go(func() {
				if err := output.Send(t.Context(), nil); err != nil {
					t.Error(err)
				}
			})
		}
		sends.Wait()
	}

	// On a machine that stalls, net/http discards a few connections.
	if len(clients) > senders*3/2 {
		t.Errorf("%d senders used %d connections, want one each", senders, len(clients))
	}
}

func TestBestEffortQueueFollowsMemory(t *testing.T) {
	defer queue.SetTotalLimit(0)
	for limit, want := range map[int64]int{0: 10_000, 1 << 20: 10_000, 400 << 20: 102_400, 1 << 40: 1_000_000} {
		queue.SetTotalLimit(limit)
		if got := sink.BestEffortQueueConfig(1).MaxEntries; got != want {
			t.Errorf("MaxEntries = %d with a limit of %d bytes, want %d", got, limit, want)
		}
	}
}

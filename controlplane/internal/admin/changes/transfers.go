package changes

import (
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
)

// stallTime is how long a client must have sent or read nothing before others may take the memory of its transfer.
const stallTime = time.Minute

var errStalled = rest.NewError(http.StatusRequestTimeout, "the request body stalled while other requests needed its memory")

// transfers bounds the memory of large bodies that wait for a client or for their turn: those of previews, and dumps.
// It is safe for concurrent use.
type transfers struct {
	// limit is in bytes. A transfer is not counted against itself, so the largest allowed document always fits alone.
	limit int64

	mu   sync.Mutex
	open map[*transfer]struct{}
	used int64
}

func newTransfers(limit int64) *transfers {
	return &transfers{limit: limit, open: map[*transfer]struct{}{}}
}

// transfer is one body. Its fields are guarded by all.mu.
type transfer struct {
	all *transfers
	// setDeadline is that of the client's reads or writes.
	setDeadline func(time.Time) error

	bytes int64
	// waitingSince is zero outside awaitClient.
	waitingSince time.Time
	evicted      bool
}

// begin returns an empty transfer, which the caller must end once resize has succeeded.
func (ts *transfers) begin(setDeadline func(time.Time) error) *transfer {
	return &transfer{all: ts, setDeadline: setDeadline}
}

// resize sets the memory of the transfer. If the others exceed the limit, it ends stalled ones, or else fails with 429.
func (t *transfer) resize(bytes int) error {
	ts := t.all
	ts.mu.Lock()
	defer ts.mu.Unlock()

	t.releaseLocked()
	ts.evictStalledLocked()
	if ts.used > ts.limit {
		return busyError(fmt.Sprintf("other previews and dumps take %d MiB, their share of the control plane's memory limit", ts.limit>>20))
	}

	t.bytes = int64(bytes)
	ts.used += t.bytes
	ts.open[t] = struct{}{}
	return nil
}

func (ts *transfers) evictStalledLocked() {
	for t := range ts.open {
		if ts.used <= ts.limit {
			return
		}

		stalled := !t.waitingSince.IsZero() && time.Since(t.waitingSince) >= stallTime
		if stalled && t.setDeadline(time.Now()) == nil {
			t.evicted = true
			t.releaseLocked()
		}
	}
}

// awaitClient calls a Read or Write method of the client's connection.
func (t *transfer) awaitClient(call func([]byte) (int, error), p []byte) (int, error) {
	t.all.mu.Lock()
	t.waitingSince = time.Now()
	t.all.mu.Unlock()

	n, err := call(p)

	t.all.mu.Lock()
	defer t.all.mu.Unlock()
	t.waitingSince = time.Time{}
	if t.evicted {
		return n, errStalled
	}
	return n, err
}

// end frees the transfer's share. It may be called more than once.
func (t *transfer) end() {
	t.all.mu.Lock()
	defer t.all.mu.Unlock()
	t.releaseLocked()
}

func (t *transfer) releaseLocked() {
	t.all.used -= t.bytes
	t.bytes = 0
	delete(t.all.open, t)
}

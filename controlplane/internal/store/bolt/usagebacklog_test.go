package bolt

import (
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
)

// BenchmarkUsageBacklog stores what a node holds after an outage: 200,000 counts, from 16 sources at once.
func BenchmarkUsageBacklog(b *testing.B) {
	const sources, batchesEach, batchSize = 16, 4, 3125
	var batches [sources][batchesEach][]usage.Count
	for source := range batches {
		for i := range batchesEach * batchSize {
			c := usage.Count{Consumer: uuid.New(), Credential: uuid.New(), LastUsed: time.Now().Unix(), Requests: usage.Requests{1: 1}}
			c.Consumer[0] = byte(source<<4 | i%16)
			batches[source][i/batchSize] = append(batches[source][i/batchSize], c)
		}
	}
	l := NewLedger(filepath.Join(b.TempDir(), "usage.db"))
	defer func() { _ = l.Close() }()

	for b.Loop() {
		process := uuid.New().String()
		var senders sync.WaitGroup
		for source := range batches {
			senders.Go(func() {
				for i, counts := range batches[source] {
					batch := usage.Batch{Source: process + strconv.Itoa(source), Sequence: int64(i + 1), Counts: counts}
					if err := l.Add(b.Context(), batch); err != nil {
						b.Error(err)
					}
				}
			})
		}
		senders.Wait()
	}
}

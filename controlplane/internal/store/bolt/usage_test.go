package bolt

import (
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
)

// BenchmarkUsageAdd stores the batches of a node that serves many consumers, each with a range of their IDs.
func BenchmarkUsageAdd(b *testing.B) {
	const consumers, batchSize = 100_000, 4096
	ledger := NewLedger(filepath.Join(b.TempDir(), "usage.db"))
	defer func() { _ = ledger.Close() }()
	var ranges [16][]usage.Count
	for range consumers {
		c := usage.Count{Consumer: uuid.New(), Credential: uuid.New(), LastUsed: time.Now().Unix(), Requests: usage.Requests{1: 1}}
		ranges[c.Consumer[0]>>4] = append(ranges[c.Consumer[0]>>4], c)
	}
	var sequence int64
	add := func(counts []usage.Count) {
		sequence++
		for i := range counts {
			counts[i].LastUsed++
		}
		if err := ledger.Add(b.Context(), usage.Batch{Source: "node", Sequence: sequence, Counts: counts}); err != nil {
			b.Fatal(err)
		}
	}
	for _, counts := range ranges {
		add(counts)
	}
	for b.Loop() {
		counts := ranges[int(sequence)%len(ranges)]
		rand.Shuffle(len(counts), func(i, j int) { counts[i], counts[j] = counts[j], counts[i] })
		add(counts[:batchSize])
	}
}

// BenchmarkUsageOfQuietConsumers stores 5 seconds of 500 requests a second, from random consumers who have 35 days of usage.
func BenchmarkUsageOfQuietConsumers(b *testing.B) {
	const consumers, batchSize = 100_000, 2500
	ledger := NewLedger(filepath.Join(b.TempDir(), "usage.db"))
	defer func() { _ = ledger.Close() }()

	all := make([]usage.Count, consumers)
	days := map[usage.Day]usage.Requests{}
	for age := range usage.Day(usage.RecentDays) {
		days[usage.Today()-age] = usage.Requests{1: 1}
	}

	var history usage.Part
	for i := range all {
		id := uuid.UUID{byte(i * 256 / consumers), byte(i >> 16), byte(i >> 8), byte(i)} // ascending, which is cheap to insert
		all[i] = usage.Count{Consumer: id, Credential: id, LastUsed: time.Now().Unix(), Requests: usage.Requests{1: 1}}
		history.Accounts = append(history.Accounts, usage.Account{Consumer: id, Days: days})
	}
	if err := ledger.Import(b.Context(), &history); err != nil {
		b.Fatal(err)
	}

	counts := make([]usage.Count, batchSize)
	var sequence int64
	for b.Loop() {
		sequence++
		for i := range counts {
			counts[i] = all[rand.IntN(consumers)]
			counts[i].LastUsed += sequence
		}
		if err := ledger.Add(b.Context(), usage.Batch{Source: "node", Sequence: sequence, Counts: counts}); err != nil {
			b.Fatal(err)
		}
	}

	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*batchSize), "ns/count")
}

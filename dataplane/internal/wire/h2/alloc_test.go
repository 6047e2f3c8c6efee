//go:build !race

package h2_test

import (
	"runtime"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/h2"
)

// TestLargeBodiesReuseBuffers limits what the sender and the receiver of uploads allocate together.
func TestLargeBodiesReuseBuffers(t *testing.T) {
	const uploads, size = 8, 5 << 20
	client, _ := connPair(t, h2.Options{}, func(s *h2.Stream) {
		_, _, err := s.ReadHeaders(longTimeout)
		for buf := make([]byte, 32<<10); err == nil; {
			_, err = s.Read(buf, longTimeout)
		}
		_ = s.WriteHeaders(statusFields("200"), true)
	})
	body := make([]byte, size)

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range uploads {
		s, _, err := client.Open(getFields, false, false)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Write(body, true, longTimeout); err != nil {
			t.Fatal(err)
		}
		if _, _, err := s.ReadHeaders(longTimeout); err != nil {
			t.Fatal(err)
		}
		s.Close()
	}
	runtime.ReadMemStats(&after)

	if each := (after.TotalAlloc - before.TotalAlloc) / uploads; each > size/5 {
		t.Errorf("an upload allocates %d bytes, want at most %d", each, size/5)
	}
}

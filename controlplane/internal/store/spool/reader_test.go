package spool_test

import (
	"math/rand/v2"
	"testing"
	"testing/iotest"

	"github.com/sluice-gateway/sluice/controlplane/internal/store/spool"
)

func TestReaderReturnsWhatWasWritten(t *testing.T) {
	s := spool.NewCodec().New()
	random := rand.NewChaCha8([32]byte{})

	var want []byte
	for _, size := range []int{0, 1, 32 << 10, 5, 100 << 10, 0, 7} {
		piece := make([]byte, size)
		_, _ = random.Read(piece)
		_, _ = s.Write(piece)
		s.Append(nil)
		want = append(want, piece...)

		if err := iotest.TestReader(s.NewReader(), want); err != nil {
			t.Fatalf("after %d bytes: %.200v", len(want), err)
		}
	}
}

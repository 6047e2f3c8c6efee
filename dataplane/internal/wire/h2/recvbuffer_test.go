package h2

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

// TestRecvBufferIsAQueue compares random operations with a bytes.Buffer, and checks the size that is charged
// to the memory budget.
func TestRecvBufferIsAQueue(t *testing.T) {
	source := rand.NewChaCha8([32]byte{})
	random := rand.New(source)
	var buffer recvBuffer
	var model bytes.Buffer

	for step := range 5000 {
		p := make([]byte, random.IntN(1<<random.IntN(17)))
		var got, want []byte
		switch operation := random.IntN(40); {
		case operation == 0:
			buffer.reset()
			model.Reset()
		case operation == 1:
			got = buffer.readAll()
			want = model.Next(model.Len())
		case operation < 20:
			got = p[:buffer.read(p)]
			want = model.Next(len(p))
		default:
			_, _ = source.Read(p)
			buffer.write(p)
			model.Write(p)
		}
		if !bytes.Equal(got, want) || buffer.unread != model.Len() {
			t.Fatalf("step %d: read %d wrong bytes and left %d, want %d and %d", step, len(got), buffer.unread, len(want), model.Len())
		}

		held := 0
		for _, block := range buffer.blocks {
			held += cap(*block)
		}
		limit := 0
		if buffer.unread > 0 {
			limit = buffer.unread + 2*maxFrame
		}
		if held != buffer.capacity || held > limit {
			t.Fatalf("step %d: holds %d bytes and counts %d, want the same and at most %d", step, held, buffer.capacity, limit)
		}
	}
}

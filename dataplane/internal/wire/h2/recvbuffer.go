package h2

import (
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/rawio"
)

// recvBuffer is a queue of a stream's unread data. It consists of pooled blocks, so it grows without
// copying, and holds none when it is empty. The zero value is ready to use, and must not be copied.
type recvBuffer struct {
	blocks     []*[]byte
	firstBlock [1]*[]byte // initial memory of blocks
	offset     int        // bytes of blocks[0] that were read
	unread     int        // in bytes
	capacity   int        // of all blocks, in bytes
}

// write appends p.
func (b *recvBuffer) write(p []byte) {
	b.unread += len(p)
	for len(p) > 0 {
		last := b.blockWithSpace()
		n := min(len(p), cap(*last)-len(*last))
		*last = append(*last, p[:n]...)
		p = p[n:]
	}
}

// blockWithSpace returns the last block, or adds one if that is full. Its size follows the amount of unread
// data, so that a small message takes little memory.
func (b *recvBuffer) blockWithSpace() *[]byte {
	if b.blocks == nil {
		b.blocks = b.firstBlock[:0]
	}
	if len(b.blocks) > 0 {
		if last := b.blocks[len(b.blocks)-1]; len(*last) < cap(*last) {
			return last
		}
	}

	block := rawio.GetBuffer(min(b.unread, maxFrame))
	*block = (*block)[:0]
	b.blocks = append(b.blocks, block)
	b.capacity += cap(*block)
	return block
}

// read moves data to p, and returns its length.
func (b *recvBuffer) read(p []byte) int {
	total := 0
	for total < len(p) && len(b.blocks) > 0 {
		first := *b.blocks[0]
		n := copy(p[total:], first[b.offset:])
		total += n
		b.offset += n
		if b.offset == len(first) {
			b.dropFirstBlock()
		}
	}

	b.unread -= total
	return total
}

// readAll moves all data to a new slice. It returns nil if there is none.
func (b *recvBuffer) readAll() []byte {
	if b.unread == 0 {
		return nil
	}

	p := make([]byte, b.unread)
	b.read(p)
	return p
}

// reset discards all data.
func (b *recvBuffer) reset() {
	for len(b.blocks) > 0 {
		b.dropFirstBlock()
	}
	b.unread = 0
}

func (b *recvBuffer) dropFirstBlock() {
	b.capacity -= cap(*b.blocks[0])
	rawio.PutBuffer(b.blocks[0])
	b.blocks = slices.Delete(b.blocks, 0, 1)
	b.firstBlock[0] = nil // still refers to the block if blocks has outgrown it
	b.offset = 0
}

package rawio

import (
	"math/bits"
	"sync"
)

// The sizes of pooled buffers, in bytes, are the powers of two in this range.
const (
	minBufferSize = 64
	maxBufferSize = 1 << maxBufferBits
	maxBufferBits = 16
)

// bufferPools is indexed by the binary logarithm of the buffers' size.
var bufferPools [maxBufferBits + 1]sync.Pool

// GetBuffer borrows a buffer of at least size bytes. It contains the data of its previous user.
func GetBuffer(size int) *[]byte {
	if size > maxBufferSize {
		return new(make([]byte, size))
	}

	class := sizeClass(max(size, minBufferSize))
	if b, ok := bufferPools[class].Get().(*[]byte); ok {
		return b
	}
	return new(make([]byte, 1<<class))
}

// PutBuffer gives back a buffer from GetBuffer, of which only the length may have changed.
func PutBuffer(b *[]byte) {
	if size := cap(*b); size <= maxBufferSize {
		*b = (*b)[:size]
		bufferPools[sizeClass(size)].Put(b)
	}
}

func sizeClass(size int) int { return bits.Len(uint(size - 1)) }

package sink

import (
	"bytes"
	"slices"
)

// resendBuffer keeps a Stream's entries, oldest first, until the peer acknowledges them. A successful write means only
// that the kernel has them. The socket's send buffer bounds it, because writes block when that is full.
type resendBuffer struct {
	data    bytes.Buffer
	entries []keptEntry
	// written is the number of entries that the current connection has taken whole, and writtenBytes is their size.
	written, writtenBytes int
}

type keptEntry struct {
	end      int64 // the offset in the TCP stream that the peer must acknowledge
	size     int32
	failures int32 // connections that failed while this was the oldest entry
}

// keptEntryBytes is the size of a keptEntry.
const keptEntryBytes = 16

func (b *resendBuffer) isEmpty() bool { return len(b.entries) == 0 }

func (b *resendBuffer) memory() int64 { return int64(b.data.Cap() + cap(b.entries)*keptEntryBytes) }

func (b *resendBuffer) add(entry []byte) {
	if len(entry) == 0 {
		return
	}
	b.data.Write(entry)
	b.entries = append(b.entries, keptEntry{size: int32(len(entry))})
}

// unwritten returns the next whole entries that fit in limit bytes, or one larger entry.
func (b *resendBuffer) unwritten(limit int) []byte {
	size := 0
	for _, entry := range b.entries[b.written:] {
		if size > 0 && size+int(entry.size) > limit {
			break
		}
		size += int(entry.size)
	}
	return b.data.Bytes()[b.writtenBytes:][:size]
}

// markWritten records that n more bytes were written, up to the stream offset end. All entries in a TLS record get
// the same offset, because the peer can decrypt only the whole record.
func (b *resendBuffer) markWritten(n int, end int64, isRecord bool) {
	for n > 0 && int(b.entries[b.written].size) <= n {
		entry := &b.entries[b.written]
		n -= int(entry.size)
		entry.end = end
		if !isRecord {
			entry.end -= int64(n)
		}

		b.written++
		b.writtenBytes += int(entry.size)
	}
}

// dropThrough forgets the written entries that end at or before an offset.
func (b *resendBuffer) dropThrough(offset int64) {
	count := 0
	size := 0
	for count < b.written && b.entries[count].end <= offset {
		size += int(b.entries[count].size)
		count++
	}

	b.data.Next(size)
	b.entries = slices.Delete(b.entries, 0, count)
	b.written -= count
	b.writtenBytes -= size
}

// maxFailures is how many connections may fail at the same entry before it is dropped. An entry that the peer
// refuses, for example as too long, must not block the later entries.
const maxFailures = 5

// rewind makes all entries unwritten after a connection has failed. It returns how many it gave up.
func (b *resendBuffer) rewind() (lost int) {
	b.written = 0
	b.writtenBytes = 0

	oldest := &b.entries[0]
	oldest.failures++
	if oldest.failures < maxFailures {
		return 0
	}
	b.data.Next(int(oldest.size))
	b.entries = b.entries[1:]
	return 1
}

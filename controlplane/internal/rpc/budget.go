package rpc

import (
	"errors"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/sluice-gateway/sluice/controlplane/internal/traffic"
)

var errTooMuch = errors.New("the node exceeded its data rate limit")

const (
	// A node that keeps to the protocol says some words a second: two acknowledgements of
	// what it is sent, and a beat now and then.
	wordsPerSecond, wordsAtOnce = 5000, 20_000
	// bytesPerSecond and bytesAtOnce bound the same in bytes: inventories and reports.
	bytesPerSecond, bytesAtOnce = 1 << 20, 32 << 20
)

// budget bounds what a node says, so that one that floods is ended and the others are
// heard.
type budget struct {
	at           time.Time
	words, bytes float64 // left
}

func newBudget(now time.Time) budget { return budget{now, wordsAtOnce, bytesAtOnce} }

// take tells whether a word of a size is still within bounds.
func (b *budget) take(now time.Time, size int) bool {
	passed := max(0, now.Sub(b.at).Seconds())
	b.at = now
	b.words = min(b.words+passed*wordsPerSecond, wordsAtOnce) - 1
	b.bytes = min(b.bytes+passed*bytesPerSecond, bytesAtOnce) - float64(size)
	return b.words >= 0 && b.bytes >= 0
}

// Plugins' requests follow client traffic, so they never end the stream: beyond these rates they
// are read more slowly.
const asksPerSecond, askBytesPerSecond = 50_000, 32 << 20

// pacer is the generic cell rate algorithm (GCRA) with a burst of one second.
type pacer struct{ next time.Time }

// delay returns how long a request of a size must wait.
func (p *pacer) delay(now time.Time, size int) time.Duration {
	if p.next.Before(now) {
		p.next = now
	}
	p.next = p.next.Add(max(time.Second/asksPerSecond, time.Duration(size)*time.Second/askBytesPerSecond))
	return max(0, p.next.Sub(now)-time.Second)
}

const (
	// A part of a message, itself a message or a text of a list, is written in two bytes and
	// takes some 200 in memory. Traffic has the most.
	maxParts = traffic.MaxSlices + traffic.MaxCells + 100
	// maxHelloParts is enough for any hello that is short enough.
	maxHelloParts = 4 << 10
	// uncounted is the size up to which a message can't have parts that matter.
	uncounted = 4 << 10
)

// tooMany tells whether a message would take far more memory in m than it has bytes.
func tooMany(message []byte, m protoreflect.ProtoMessage, hello bool) bool {
	most := maxParts
	if hello {
		most = maxHelloParts
	}
	return len(message) > uncounted && countParts(message, m.ProtoReflect().Descriptor(), most) > most
}

// countParts counts up to the first above most. What is broken is left to who decodes.
func countParts(b []byte, d protoreflect.MessageDescriptor, most int) int {
	n := 0
	for len(b) > 0 && n <= most {
		number, kind, size := protowire.ConsumeTag(b)
		if size < 0 {
			return n
		}
		b = b[size:]
		if size = protowire.ConsumeFieldValue(number, kind, b); size < 0 {
			return n
		}
		value := b[:size]
		b = b[size:]
		f := d.Fields().ByNumber(number)
		if f == nil || kind != protowire.BytesType {
			continue
		}
		switch f.Kind() { //nolint:exhaustive // numbers are as small as they are written
		case protoreflect.MessageKind:
			value, _ = protowire.ConsumeBytes(value)
			n += 1 + countParts(value, f.Message(), most-n)
		case protoreflect.StringKind, protoreflect.BytesKind:
			if f.IsList() {
				n++
			}
		}
	}
	return n
}

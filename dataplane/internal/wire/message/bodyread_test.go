package message

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// burstSource is a connection whose data arrives in bursts. The next one arrives only when a Read waits.
type burstSource struct {
	data         []byte
	burst        func() int
	arrived      int // unread bytes of the current burst
	reads, waits int
}

func (s *burstSource) Read(p []byte) (int, error) {
	if s.arrived == 0 {
		s.waits++
		s.arrived = min(s.burst(), len(s.data))
	}
	return s.ReadAvailable(p)
}

func (s *burstSource) ReadAvailable(p []byte) (int, error) {
	s.reads++
	if len(s.data) == 0 {
		return 0, io.EOF
	}

	n := copy(p, s.data[:s.arrived])
	s.data = s.data[n:]
	s.arrived -= n
	return n, nil
}

// readChunkByChunk is the reference for Body.Read. It never reads framing into p, nor decodes in place.
func readChunkByChunk(b *Body, p []byte) (n int, err error) {
	for n == 0 && err == nil {
		switch {
		case b.r < b.w:
			var consumed int
			n, consumed, err = b.chunks.decode(p, b.Unread())
			b.r += consumed
			continue
		case b.chunks.state == chunkData && len(p) >= len(b.buf):
			n, err = b.source.Read(p[:min(int64(len(p)), b.chunks.left)])
			b.chunks.left -= int64(n)
			if b.chunks.left == 0 {
				b.chunks.state = chunkCR
			}
		default:
			b.r = 0
			b.w, err = b.source.Read(b.buf)
		}
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
	}

	b.total += int64(n)
	if b.max > 0 && b.total > b.max {
		return 0, ErrTooLarge
	}
	return n, err
}

// decodedBody is all that a reader of a chunked body can observe.
type decodedBody struct {
	data, next []byte
	trailer    pdk.Header
	err        error
}

// decodeChunks reads a chunked body. The seed decides its options, and the sizes of buffers and bursts.
func decodeChunks(wire []byte, seed uint64, read func(*Body, []byte) (int, error)) *decodedBody {
	random := rand.New(rand.NewPCG(seed, 0))
	size := func() int { return 1 + random.IntN(1<<random.IntN(15)) }

	var body Body
	result := new(decodedBody)
	buf := make([]byte, size())
	buffered := copy(buf, wire[:min(size()-1, len(wire))])
	source := &burstSource{data: wire[buffered:], burst: size}
	body.Start(source, buf, 0, buffered, -1, false, &result.trailer, 0)
	body.chunks.padded = random.IntN(2) == 0
	if random.IntN(5) == 0 {
		body.max = int64(size())
	}

	for result.err == nil {
		p := make([]byte, size())
		var n int
		n, result.err = read(&body, p)
		result.data = append(result.data, p[:n]...)
		clear(p) // the body must not keep p
	}

	result.next = slices.Concat(body.Unread(), source.data)
	return result
}

// generateChunks returns a chunked body and the requests that follow it. Half are damaged.
func generateChunks(random *rand.Rand) []byte {
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }

	var wire []byte
	for i := range random.IntN(6) {
		data := strings.Repeat(fmt.Sprint(i, pick("abc", "\r\n0\r\n\r\n")), 1<<random.IntN(9))
		wire = fmt.Appendf(wire, "%x%s\r\n%s\r\n", len(data), pick("", "", "", "", ";a=b", " "), data)
	}
	wire = fmt.Appendf(wire, "0\r\n%s\r\n", pick("", "A: 1\r\nB: 2\r\n"))

	at := random.IntN(len(wire))
	switch random.IntN(4) {
	case 0:
		return wire[:at]
	case 1:
		wire = slices.Delete(wire, at, at+1)
	}
	return append(wire, strings.Repeat("GET / HTTP/1.1\r\n\r\n", random.IntN(50))...)
}

// FuzzChunkedBody checks that decoding in place finds the same data, trailers, error and next message as
// reading chunk by chunk, however the bytes arrive. A difference could allow request smuggling.
func FuzzChunkedBody(f *testing.F) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		f.Add(generateChunks(random), random.Uint64())
	}

	awaitAndRead := func(b *Body, p []byte) (int, error) {
		b.AwaitData()
		return b.Read(p)
	}
	f.Fuzz(func(t *testing.T, wire []byte, seed uint64) {
		want := decodeChunks(wire, seed, readChunkByChunk)
		for _, read := range []func(*Body, []byte) (int, error){(*Body).Read, awaitAndRead} {
			switch got := decodeChunks(wire, seed, read); {
			case got.err != want.err:
				t.Errorf("error = %v, want %v", got.err, want.err)
			case got.err == ErrTooLarge: // the data before it depends on the size of the last read
			case !bytes.Equal(got.data, want.data):
				t.Errorf("data = %q, want %q", got.data, want.data)
			case !bytes.Equal(got.next, want.next):
				t.Errorf("next message = %q, want %q", got.next, want.next)
			case !slices.Equal(got.trailer.Fields(), want.trailer.Fields()):
				t.Errorf("trailer = %v, want %v", got.trailer.Fields(), want.trailer.Fields())
			}
		}
	})
}

func TestReadsDoNotDependOnChunkSize(t *testing.T) {
	const size, maxReads = 500_000, 20
	for _, chunk := range []int{100, 4000, 20_000, size} {
		wire := strings.Repeat(fmt.Sprintf("%x\r\n%*s\r\n", chunk, chunk, ""), size/chunk) + "0\r\n\r\n"
		source := &burstSource{data: []byte(wire), arrived: len(wire)}
		var body Body
		body.Start(source, make([]byte, 8<<10), 0, 0, -1, false, nil, 0)

		n, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, &body, make([]byte, 64<<10))
		if n != size || err != nil || source.reads > maxReads {
			t.Errorf("chunks of %d: got %d bytes in %d reads, %v; want %d in at most %d", chunk, n, source.reads, err, size, maxReads)
		}
	}
}

// TestReadReturnsAllThatHasArrived pauses a body after each of its bytes.
func TestReadReturnsAllThatHasArrived(t *testing.T) {
	for _, test := range []struct {
		wire       string
		length     int64
		untilClose bool
	}{
		{"3\r\nxxx\r\n1;a\r\nx\r\n9\r\nxxxxxxxxx\r\n0\r\nA: 1\r\n\r\n", -1, false},
		{"xxxxxxxxxx", 10, false},
		{"xxxxxxxxxx", -1, true},
	} {
		for arrived := strings.Index(test.wire, "x") + 1; arrived <= len(test.wire); arrived++ {
			source := &burstSource{data: []byte(test.wire), burst: func() int { return arrived }}
			var body Body
			body.Start(source, make([]byte, 4), 0, 0, test.length, test.untilClose, nil, 0)

			body.AwaitData()
			awaited := source.waits
			n, err := body.Read(make([]byte, 16<<10))
			if want := strings.Count(test.wire[:arrived], "x"); n != want || err != nil {
				t.Errorf("%q: Read = %d, %v, want %d", test.wire[:arrived], n, err, want)
			}
			if awaited != 1 || source.waits != 1 {
				t.Errorf("%q: AwaitData and Read waited %d and %d times, want 1 and 0", test.wire[:arrived], awaited, source.waits-awaited)
			}
		}
	}
}

package h2_test

import (
	"bytes"
	"io"
	"net"
	"testing"
	"time"

	wire "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/h2"
)

// FuzzClient feeds frames to a client that is sending a request, and checks that it neither panics nor
// hangs.
func FuzzClient(f *testing.F) {
	var seed, block bytes.Buffer
	enc := hpack.NewEncoder(&block)
	_ = enc.WriteField(hpack.HeaderField{Name: ":status", Value: "103"})
	fr := wire.NewFramer(&seed, nil)
	_ = fr.WriteSettings(wire.Setting{ID: wire.SettingMaxFrameSize, Val: 1 << 20})
	_ = fr.WriteHeaders(wire.HeadersFrameParam{StreamID: 1, BlockFragment: block.Bytes(), EndHeaders: true})

	block.Reset()
	_ = enc.WriteField(hpack.HeaderField{Name: ":status", Value: "200"})
	_ = enc.WriteField(hpack.HeaderField{Name: "content-length", Value: "3"})
	_ = fr.WriteHeaders(wire.HeadersFrameParam{StreamID: 1, BlockFragment: block.Bytes(), EndHeaders: true})

	_ = fr.WriteSettings(wire.Setting{ID: wire.SettingInitialWindowSize, Val: 0})
	_ = fr.WriteWindowUpdate(1, 10)
	_ = fr.WriteDataPadded(1, false, []byte("ab"), []byte{0, 0})
	_ = fr.WriteSettings(wire.Setting{ID: wire.SettingInitialWindowSize, Val: 1 << 20})
	_ = fr.WriteData(1, true, []byte("c"))
	_ = fr.WriteRSTStream(1, wire.ErrCodeNo)
	_ = fr.WriteGoAway(1, wire.ErrCodeNo, nil)
	f.Add(seed.Bytes())

	f.Fuzz(func(t *testing.T, frames []byte) {
		ours, peer := net.Pipe()
		c := h2.New(ours, h2.Options{})
		served, asked := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(served)
			_ = c.Serve()
		}()
		go func() { _, _ = io.Copy(io.Discard, peer) }()

		s, ok, err := c.Open(getFields, false, false)
		if !ok || err != nil {
			t.Fatal(ok, err)
		}

		go func() {
			defer close(asked)
			defer s.Close()
			_, _ = s.Write(make([]byte, 70_000), false, longTimeout)
			_, _ = s.Write(nil, true, longTimeout)
			for {
				if fields, _, err := s.ReadHeaders(longTimeout); err != nil || fields[0].Value >= "200" {
					break
				}
			}
			for buf := make([]byte, 100); ; {
				if _, err := s.Read(buf, longTimeout); err != nil {
					break
				}
			}
			s.Trailer()
		}()

		_ = peer.SetDeadline(time.Now().Add(longTimeout))
		_, _ = peer.Write(frames)
		_ = peer.Close()
		<-served
		<-asked
	})
}

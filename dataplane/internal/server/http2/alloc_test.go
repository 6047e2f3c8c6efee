//go:build !race

package http2_test

import (
	"bytes"
	"io"
	"net"
	"runtime"
	"strconv"
	"testing"
	"time"

	wire "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// TestAllocations checks what a request with 20 indexed headers allocates on an open connection.
func TestAllocations(t *testing.T) {
	const requests, maxObjects, maxBytes = 1000, 10, 800
	body := []byte("hello")
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		_ = x.ExitBody(200, "text/plain", body)
		_ = r.Send(x, nil)
	}, nil)

	nc, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = nc.Close() }()
	_ = nc.SetDeadline(time.Now().Add(time.Minute))

	_, _ = io.WriteString(nc, wire.ClientPreface)
	framer := wire.NewFramer(nc, nc)
	if err := framer.WriteSettings(); err != nil {
		t.Fatal(err)
	}

	fields := []hpack.HeaderField{
		{Name: ":method", Value: "GET"},
		{Name: ":scheme", Value: "http"},
		{Name: ":authority", Value: "h"},
		{Name: ":path", Value: "/"},
	}
	for i := range 20 {
		fields = append(fields, hpack.HeaderField{Name: "x-" + strconv.Itoa(i), Value: "value"})
	}

	var block bytes.Buffer
	encoder, id, buf := hpack.NewEncoder(&block), uint32(1), make([]byte, 1<<10)
	exchange := func() {
		block.Reset()
		for _, f := range fields {
			_ = encoder.WriteField(f)
		}

		err := framer.WriteHeaders(wire.HeadersFrameParam{StreamID: id, BlockFragment: block.Bytes(), EndHeaders: true, EndStream: true})
		id += 2
		for ended := false; err == nil && !ended; { // Framer.ReadFrame would allocate
			var header wire.FrameHeader
			if header, err = wire.ReadFrameHeader(nc); err == nil {
				_, err = io.ReadFull(nc, buf[:header.Length])
			}
			ended = header.Type == wire.FrameData && header.Flags.Has(wire.FlagDataEndStream)
		}
		if err != nil {
			t.Fatal(err)
		}
	}

	exchange()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range requests {
		exchange()
	}
	runtime.ReadMemStats(&after)

	objects, size := (after.Mallocs-before.Mallocs)/requests, (after.TotalAlloc-before.TotalAlloc)/requests
	t.Logf("a request allocates %d objects of %d bytes", objects, size)
	if objects > maxObjects || size > maxBytes {
		t.Errorf("want at most %d objects of %d bytes", maxObjects, maxBytes)
	}
}

package h2_test

import (
	"bytes"
	"errors"
	"io"
	"testing"

	wire "golang.org/x/net/http2"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/h2"
)

// TestSlowUploadsDoNotBlockOthers checks that unread bodies fill their stream windows but not the
// connection window.
func TestSlowUploadsDoNotBlockOthers(t *testing.T) {
	const size = 5 << 20
	release := make(chan struct{})
	defer close(release)

	client, _ := connPair(t, h2.Options{}, func(s *h2.Stream) {
		fields, _, err := s.ReadHeaders(longTimeout)
		if err != nil {
			return
		}
		for i := range fields {
			if fields[i].Name == "slow" {
				<-release
				return
			}
		}

		var got int64
		for buf := make([]byte, 16<<10); err == nil; {
			var n int
			n, err = s.Read(buf, longTimeout)
			got += int64(n)
		}
		if !errors.Is(err, io.EOF) || got != size {
			t.Errorf("%d bytes came, %v", got, err)
		}
		_ = s.WriteHeaders(statusFields("200"), true)
	})

	for range 60 {
		s, ok, err := client.Open(func(add func(name, value string, secret bool)) {
			getFields(add)
			add("slow", "1", false)
		}, false, false)
		if err != nil || !ok {
			t.Fatal(ok, err)
		}
		defer s.Close()
		if _, err := s.Write(make([]byte, 64<<10), false, longTimeout); err != nil {
			t.Fatal(err)
		}
	}

	s, _, err := client.Open(getFields, false, false)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()

	if _, err := s.Write(bytes.Repeat([]byte("x"), size), true, longTimeout); err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.ReadHeaders(longTimeout); err != nil {
		t.Error(err)
	}
}

// TestWindowsGrow checks that the window of a stream whose reader keeps up grows to a limit, and that a
// connection's streams share the total growth.
func TestWindowsGrow(t *testing.T) {
	nc, _, _ := serve(t, h2.Options{}, func(s *h2.Stream) {
		if _, _, err := s.ReadHeaders(longTimeout); err != nil {
			return
		}
		for buf := make([]byte, 64<<10); ; {
			if _, err := s.Read(buf, longTimeout); err != nil {
				return
			}
		}
	})

	r := newRawPeer(t, nc)
	windows := map[uint32]int64{}

	// fill repeatedly sends half of a stream's window, which triggers a WINDOW_UPDATE, until the window
	// stops growing.
	fill := func(id uint32) {
		windows[id] = 64 << 10
		r.headers(id, false, getRequest...)
		for granted := int64(0); granted != windows[id]/2; {
			windows[id] += max(granted-windows[id]/2, 0)
			for range windows[id] / 2 >> 10 {
				if err := r.WriteData(id, false, make([]byte, 1<<10)); err != nil {
					t.Fatal(err)
				}
			}

			for granted = 0; granted == 0; {
				f, err := r.ReadFrame()
				if err != nil {
					t.Fatal(err)
				}
				if u, ok := f.(*wire.WindowUpdateFrame); ok && u.StreamID == id {
					granted = int64(u.Increment)
				}
			}
		}
	}

	total := int64(0)
	for i := range uint32(12) {
		fill(2*i + 1)
		total += windows[2*i+1] - 64<<10
	}

	if windows[1] != 512<<10 || windows[23] != 64<<10 {
		t.Errorf("the first stream's window became %d, the last one's %d", windows[1], windows[23])
	}
	if total != 4<<20 {
		t.Errorf("windows grew by %d in all", total)
	}
}

// TestEndStreamWithNegativeWindow checks that END_STREAM can be sent after a SETTINGS change has made
// the window negative.
func TestEndStreamWithNegativeWindow(t *testing.T) {
	windowShrunk := make(chan struct{})
	nc, _, _ := serve(t, h2.Options{}, func(s *h2.Stream) {
		if _, _, err := s.ReadHeaders(longTimeout); err != nil {
			return
		}

		_ = s.WriteHeaders(statusFields("200"), false)
		if _, err := s.Write(make([]byte, 1000), false, longTimeout); err != nil {
			t.Error(err)
		}
		s.Flush()

		<-windowShrunk
		if n, err := s.Write(nil, true, longTimeout); n != 0 || err != nil {
			t.Errorf("Write = %d, %v", n, err)
		}
	})

	r := newRawPeer(t, nc)
	r.headers(1, false, getRequest...)
	for {
		f, err := r.ReadFrame()
		if err != nil {
			t.Fatal(err)
		}

		switch f := f.(type) {
		case *wire.DataFrame:
			if f.StreamEnded() {
				return
			}
			_ = r.WriteSettings(wire.Setting{ID: wire.SettingInitialWindowSize, Val: 0})
			_ = r.WritePing(false, [8]byte{1})
		case *wire.PingFrame:
			close(windowShrunk)
		}
	}
}

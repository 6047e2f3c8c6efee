package proxycache_test

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/proxycache"
)

// receiveHeaders runs the phases up to the header filter for a 200 response of unknown length.
func receiveHeaders(p *pdktest.Plugin, x *pdk.Exchange, body io.Reader) {
	x.Source = pdk.SourceUpstream
	x.Response.Status = 200
	x.Response.ContentLength = -1
	x.Response.Body = body
	x.Response.Header.Set("Content-Type", "text/plain")
	x.Response.Header.Set("Cache-Control", "max-age=60")
	_ = p.Phases.Capture(x)
	_ = p.Phases.HeaderFilter(x)
}

func TestStreamedResponseIsStoredWholeOrNotAtAll(t *testing.T) {
	const entryLimit = 4000
	text := strings.Repeat("0123456789", 100)

	for name, test := range map[string]struct {
		body            io.Reader
		budget          int64
		trailer, stored bool
	}{
		"complete":        {body: strings.NewReader(text), stored: true},
		"broken off":      {body: io.MultiReader(strings.NewReader(text), iotest.ErrReader(io.ErrUnexpectedEOF))},
		"with a trailer":  {body: strings.NewReader(text), trailer: true},
		"too large":       {body: strings.NewReader(strings.Repeat(text, 50))},
		"over the budget": {body: strings.NewReader(text), budget: 1000},
	} {
		node := pdktest.NewNode(t).WithCacheSize(4 * entryLimit)
		p := pdktest.Build(t, pdktest.Options{Plugin: proxycache.Plugin, Config: `{"strategy":"memory"}`, Node: node})

		x := p.NewExchange(pdktest.Request{MemoryBudget: test.budget})
		_ = p.Phases.Access(x)
		receiveHeaders(p, x, test.body)
		if test.trailer {
			x.Response.Trailer.Set("Checksum", "1")
		}

		chunk := make([]byte, 64)
		for {
			n, err := x.Response.Body.Read(chunk)
			_, _ = p.Phases.BodyFilter(x, chunk[:n], err != nil)
			if err != nil {
				break
			}
		}
		p.Phases.Log(x)

		// A growing body is held twice while it is copied.
		if memory := x.Budget().Stats(); memory.Used != 0 || memory.Peak > 2*entryLimit {
			t.Errorf("%s: got %d bytes reserved after a peak of %d, want 0 after at most %d", name, memory.Used, memory.Peak, 2*entryLimit)
		}

		want := "fetched again"
		if test.stored {
			want = text
		}
		if got := p.DoWith(pdktest.Request{}, upstreamWith("fetched again")).Body; got != want {
			t.Errorf("%s: the next client got %q, want %q", name, got, want)
		}
	}
}

func TestBufferedResponseIsStored(t *testing.T) {
	p := build(t, "")
	x := p.NewExchange(pdktest.Request{})
	x.Upstream.BufferResponse = true
	pdktest.Run(t, x, []*pdktest.Plugin{p}, upstreamWith("buffered"))
	if got := p.Do(pdktest.Request{}).Body; got != "buffered" {
		t.Errorf("got %q, want the stored response", got)
	}
}

func TestStaleEntryIsDroppedIfItsSuccessorCannotBeStored(t *testing.T) {
	p := buildAdvanced(t, `"strategy":"memory","cache_control":true`)
	p.DoWith(pdktest.Request{}, upstreamWith("old", "Cache-Control", "max-age=10, stale-if-error=60", "Age", "20"))
	p.DoWith(pdktest.Request{MemoryBudget: 1000}, upstreamWith(strings.Repeat("new", 1000), "Cache-Control", "max-age=10"))
	play(t, p, "/", pdktest.Start, []exchange{{status: 503, want: "503 Bypass 0"}})
}

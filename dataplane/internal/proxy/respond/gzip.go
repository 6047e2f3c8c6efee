package respond

import (
	"bytes"
	"compress/gzip"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
)

const (
	// gzipMemory is the number of bytes reserved for compressing one response: the size of a
	// gzip.Writer plus gzipOutput, the initial allowance for its output.
	gzipMemory = 1200<<10 + gzipOutput
	gzipOutput = 128 << 10
)

// Gzip configures response compression, like nginx's gzip and gzip_* directives.
type Gzip struct {
	// Types are the lowercase content types to compress in addition to text/html. "*" matches all.
	Types []string
	// MinLength is the minimum response size in bytes. Responses of unknown length are always
	// compressed.
	MinLength int64
	// Level is the compression level, from 1 (fastest) to 9.
	Level int
	// Proxied enables compression for requests that came through another proxy, according to Via.
	Proxied bool
	// Vary adds "Vary: Accept-Encoding" to compressible responses.
	Vary bool
	// ObeyNoTransform exempts responses with "Cache-Control: no-transform", which nginx compresses.
	ObeyNoTransform bool

	writers sync.Pool
}

// Apply returns filter, which may be nil, followed by compression if the response qualifies and memory allows.
// product is the gateway's name in Via.
func (g *Gzip) Apply(x *pdk.Exchange, product string, filter Filter) Filter {
	if !g.shouldCompress(x, product) {
		return filter
	}
	reserved := x.TryReserve(gzipMemory)
	if !reserved {
		return filter
	}
	return g.compress(x, filter)
}

// shouldCompress reports whether to compress the response, and adds Vary if configured. product is the
// gateway's name in Via.
func (g *Gzip) shouldCompress(x *pdk.Exchange, product string) bool {
	q, r := &x.Request, &x.Response
	length := r.ContentLength
	switch {
	case r.Buffered != nil:
		length = int64(len(r.Buffered))
	case r.Body == nil && q.Method != "HEAD":
		return false
	}
	eligibleStatus := r.Status == 200 || r.Status == 403 || r.Status == 404
	tooShort := length >= 0 && length < g.MinLength
	if !eligibleStatus || tooShort || x.IsGRPC() || r.Header.Has("Content-Encoding") {
		return false
	}
	kind, _, _ := strings.Cut(r.Header.Get("Content-Type"), ";")
	kind = strings.ToLower(strings.TrimSpace(kind))
	if kind != "text/html" && !slices.Contains(g.Types, kind) && !slices.Contains(g.Types, "*") {
		return false
	}
	if g.ObeyNoTransform && r.Header.HasToken("Cache-Control", "no-transform") {
		return false
	}
	if g.Vary {
		r.Header.Add("Vary", "Accept-Encoding")
	}
	return q.Proto >= 11 && acceptsGzip(q.Header.Get("Accept-Encoding")) && (g.Proxied || !viaOtherProxy(q.Header.Get("Via"), product))
}

// viaOtherProxy reports whether the Via header names a proxy other than this gateway. The gateway
// appends its own entry when it forwards a request, so that last entry is ignored.
func viaOtherProxy(via, product string) bool {
	return via != "" && (strings.Contains(via, ",") || !strings.HasSuffix(via, product))
}

// acceptsGzip reports whether Accept-Encoding allows gzip by name. As in nginx, "*" is not enough.
func acceptsGzip(header string) bool {
	_, byName := payload.AcceptsEncoding(header, "gzip")
	return byName
}

// compress updates the response headers and returns a body filter that compresses the body.
// pluginFilter, if not nil, is applied to each chunk first.
func (g *Gzip) compress(x *pdk.Exchange, pluginFilter Filter) Filter {
	r := &x.Response
	r.Header.Set("Content-Encoding", "gzip")
	r.Header.Del("Content-Length")
	r.Header.Del("Accept-Ranges")
	r.ContentLength = -1
	if tag := r.Header.Get("ETag"); strings.HasPrefix(tag, `"`) {
		r.Header.Set("ETag", x.Text.Concat("W/", tag))
	}

	var out bytes.Buffer
	reserved := gzipOutput
	z, ok := g.writers.Get().(*gzip.Writer)
	if ok {
		z.Reset(&out)
	} else {
		z, _ = gzip.NewWriterLevel(&out, g.Level) // the level was validated with the settings
	}

	return func(chunk []byte, last bool) (_ []byte, err error) {
		if pluginFilter != nil {
			chunk, err = pluginFilter(chunk, last)
			if err != nil {
				return nil, err
			}
		}

		out.Reset()
		if len(chunk) > 0 {
			_, _ = z.Write(chunk) // writing to a bytes.Buffer cannot fail
			_ = z.Flush()         // do not delay data that the upstream has sent
		}
		if last {
			_ = z.Close()
			g.writers.Put(z)
		}

		if more := out.Cap() - reserved; more > 0 { // the output can outgrow the reservation, because a buffered body arrives as one large chunk
			reserved, err = out.Cap(), x.Reserve(int64(more))
		}
		return out.Bytes(), err
	}
}

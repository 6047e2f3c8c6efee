package openidconnect

import (
	"bytes"
	"compress/flate"
	"html"
	"io"
	"sync"
)

// urlCompressionLevel is the lowest flate level at which Go 1.27 compresses text without repetitions, such as a token.
const urlCompressionLevel = 7

// urlCompressorPool pools the flate writers for long URLs.
var urlCompressorPool = sync.Pool{New: func() any {
	w, _ := flate.NewWriter(nil, urlCompressionLevel) // the level is valid
	return w
}}

// compressURL compresses parts of the URL that a client requested. Add nothing else to the text: the
// compressed length would reveal matches between a secret and an attacker's URL (as in CRIME).
func compressURL(text string) []byte {
	var b bytes.Buffer
	w, _ := urlCompressorPool.Get().(*flate.Writer)
	defer urlCompressorPool.Put(w)
	w.Reset(&b)
	_, _ = io.WriteString(w, text) // writes to a bytes.Buffer do not fail
	_ = w.Close()
	return b.Bytes()
}

// decompressURL reverses compressURL. The data must be authenticated, which also bounds the result's size.
func decompressURL(data []byte) string {
	text, _ := io.ReadAll(flate.NewReader(bytes.NewReader(data))) // authentic data is valid
	return string(text)
}

// redirectWithPage sends a browser to a URL without a Location header.
func (r *request) redirectWithPage(target string) error {
	target = html.EscapeString(target)
	r.x.Response.Header.Set("Cache-Control", "no-store")
	r.x.Response.Header.Set("Referrer-Policy", "no-referrer") // the current URL has the authorization code
	return r.x.ExitBody(200, "text/html; charset=utf-8",
		[]byte(`<!DOCTYPE html><meta http-equiv="refresh" content="0;url=`+target+`"><a href="`+target+`">Continue</a>`))
}

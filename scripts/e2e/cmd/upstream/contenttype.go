package main

import (
	"bufio"
	"net"
	"net/http"
	"strings"
)

// withPlainJSON labels JSON responses application/json, as httpbin does. go-httpbin adds a charset, which
// the default content_type of proxy-cache does not match.
func withPlainJSON(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		clientChoseType := r.URL.Path == "/response-headers" && strings.Contains(strings.ToLower("&"+r.URL.RawQuery), "&content-type=")
		if !clientChoseType {
			w = plainJSONWriter{w}
		}
		next.ServeHTTP(w, r)
	})
}

// plainJSONWriter also has the optional methods that go-httpbin needs for streams and WebSockets.
type plainJSONWriter struct{ http.ResponseWriter }

func (w plainJSONWriter) removeCharset() {
	if w.Header().Get("Content-Type") == "application/json; charset=utf-8" {
		w.Header().Set("Content-Type", "application/json")
	}
}

func (w plainJSONWriter) WriteHeader(status int) {
	w.removeCharset()
	w.ResponseWriter.WriteHeader(status)
}

func (w plainJSONWriter) Write(p []byte) (int, error) {
	w.removeCharset()
	return w.ResponseWriter.Write(p)
}

func (w plainJSONWriter) Flush() {
	w.removeCharset()
	_ = http.NewResponseController(w.ResponseWriter).Flush()
}

func (w plainJSONWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return http.NewResponseController(w.ResponseWriter).Hijack()
}

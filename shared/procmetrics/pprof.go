package procmetrics

import (
	"net/http"
	"net/http/pprof"
	"strings"
)

// WithProfiles adds Go's profiles to a handler, under /debug/pprof/. It leaves out the command line, which
// may hold secrets.
func WithProfiles(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, isProfile := strings.CutPrefix(r.URL.Path, "/debug/pprof/")
		switch {
		case !isProfile:
			next.ServeHTTP(w, r)
		case name == "profile":
			pprof.Profile(w, r)
		case name == "trace":
			pprof.Trace(w, r)
		default:
			pprof.Index(w, r)
		}
	})
}

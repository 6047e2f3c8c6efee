package local_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
)

func TestOnlyASentWriteMayBeApplied(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		switch r.URL.Path {
		case "/cut":
			_, _ = io.WriteString(w, strings.Repeat(" ", 1<<20))
			panic(http.ErrAbortHandler)
		case "/closed":
			panic(http.ErrAbortHandler)
		case "/proxy":
			w.WriteHeader(http.StatusGatewayTimeout)
		case "/refused":
			w.WriteHeader(http.StatusBadRequest)
		}
	}))
	defer server.Close()

	client := local.NewClient(&http.Transport{DisableKeepAlives: true}, server.URL, nil)
	client.UserURL, _ = url.Parse(server.URL)
	if err := client.Call(t.Context(), http.MethodGet, "/", nil, nil); err != nil {
		t.Fatal(err)
	}

	check := func(request string, want bool) {
		t.Helper()
		method, path, _ := strings.Cut(request, " ")
		err := client.Call(t.Context(), method, path, nil, nil)
		if err == nil || errors.Is(err, local.ErrMayBeApplied) != want || strings.Contains(err.Error(), "TLS") {
			t.Errorf("%s = %v, want an error that does not blame TLS, with ErrMayBeApplied: %t", request, err, want)
		}
	}
	for _, path := range []string{"/cut", "/closed", "/proxy"} {
		check("POST "+path, true)
		check("DELETE "+path, true)
		check("POST "+path+"?dry_run=1", false)
		check("GET "+path, false)
	}
	check("POST /refused", false)
	server.Close()
	check("POST /", false)
}

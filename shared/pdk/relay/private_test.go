package relay_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/relay"
)

// These calls have no client connection that could keep theirs.
func TestConnectionWithLoginIsNotReused(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { w.Header().Set("X-Peer", r.RemoteAddr) }))
	defer server.Close()
	client := relay.New(relay.Options{})
	defer func() { _ = client.Close() }()

	for name, send := range map[string]func(*http.Request) (peer string, err error){
		"Client.Do": func(r *http.Request) (string, error) {
			response, err := client.Do(r)
			if err != nil {
				return "", err
			}
			return response.Header.Get("X-Peer"), nil
		},
		"Origin.Send": func(r *http.Request) (string, error) {
			response, err := relay.Origin{}.Send(r, client.HTTP.Do)
			if err != nil {
				return "", err
			}
			_, _ = io.Copy(io.Discard, response.Body)
			return response.Header.Get("X-Peer"), response.Body.Close()
		},
	} {
		peerOf := func(authorization string) string {
			r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, nil)
			r.Header["authorization"] = []string{authorization}
			peer, err := send(r)
			if err != nil {
				t.Fatal(err)
			}
			return peer
		}

		for authorization, want := range map[string]bool{"Bearer a": true, "NTLM a": false, "Negotiate a": false} {
			first := peerOf(authorization)
			if reused := peerOf("Bearer b") == first; reused != want {
				t.Errorf("%s with %s: reused = %t, want %t", name, authorization, reused, want)
			}
		}
	}
}

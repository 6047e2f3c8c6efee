package controlplane

import (
	"strings"
	"testing"
)

func TestOtherSitesCannotCallLoopback(t *testing.T) {
	t.Parallel()
	const site = "https://other.test"
	b := openTestPlane(t, t.TempDir()).browser()

	for _, c := range []struct {
		request, origin, relation, destination string
		want                                   int
	}{
		{"POST http://localhost:1", site, "cross-site", "empty", 403},
		{"POST http://127.0.0.2", site, "cross-site", "document", 403},
		{"POST http://[::1]:1", "null", "cross-site", "empty", 403},
		{"POST http://A.Localhost.:1", "http://localhost.other.test", "cross-site", "empty", 403},
		{"OPTIONS http://localhost", site, "cross-site", "empty", 403},
		{"GET http://localhost", site, "cross-site", "empty", 403},
		{"GET http://localhost", "", "cross-site", "iframe", 403},
		{"GET http://localhost", "", "cross-site", "document", 200},
		{"POST http://127.0.0.1:1", "http://localhost:2", "cross-site", "empty", 201},
		{"POST http://localhost:1", "http://[::1]:2", "cross-site", "empty", 201},
		{"POST http://localhost", site, "", "", 201},
		{"POST http://admin.test", site, "cross-site", "empty", 201},
	} {
		r := b.send(c.want, c.request+`/services {"host":"h"}`, "Origin", c.origin, "Sec-Fetch-Site", c.relation, "Sec-Fetch-Dest", c.destination)
		if r.Code == 403 && !strings.Contains(r.Body.String(), "admin_gui_url") {
			t.Errorf("%v: got %s, want the name of the setting", c, r.Body)
		}
	}

	for _, url := range []string{site, "*"} {
		b := openTestPlane(t, t.TempDir(), "--admin_gui_url="+url).browser()
		b.send(201, `POST http://localhost/services {"host":"h"}`, "Origin", site, "Sec-Fetch-Site", "cross-site")
	}
}

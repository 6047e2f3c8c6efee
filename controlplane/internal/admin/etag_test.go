package admin_test

import (
	"bytes"
	"compress/gzip"
	"io"
	"maps"
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
)

// withHeaders returns the union of two header sets.
func withHeaders(base, more headers) headers {
	out := maps.Clone(base)
	if out == nil {
		out = headers{}
	}
	maps.Copy(out, more)
	return out
}

func TestETag(t *testing.T) {
	s := newServer(t, nil)
	first := s.do("POST", "/services", asJSON, `{"name":"s","host":"h"}`).wantStatus(201).header.Get("ETag")
	if len(first) != 34 || s.do("GET", "/services/s", nil, "").wantStatus(200).header.Get("ETag") != first {
		t.Fatalf("ETag of what was made is %q", first)
	}
	s.do("GET", "/services/s", headers{"If-None-Match": first}, "").wantStatus(304)
	s.do("GET", "/services/s", headers{"If-None-Match": `"x", W/` + first}, "").wantStatus(304)
	s.do("GET", "/services/s", headers{"If-None-Match": `"x"`}, "").wantStatus(200)
	s.do("GET", "/services/s", headers{"If-None-Match": `x`}, "").wantStatus(200)
	list := s.do("GET", "/services", nil, "").wantStatus(200).header.Get("ETag")
	s.do("HEAD", "/services", headers{"If-None-Match": list}, "").wantStatus(304)
	if got := s.do("GET", "/status", nil, "").header.Get("ETag"); got != "" {
		t.Errorf("ETag of the status is %q", got)
	}

	failed := s.do("PATCH", "/services/s", withHeaders(asJSON, headers{"If-Match": `"x"`}), `{"port":81}`).
		wantStatus(412).
		wantBody("If-Match: the entity has changed")
	if failed.header.Get("ETag") != first {
		t.Errorf("a refusal says ETag %q", failed.header.Get("ETag"))
	}
	second := s.do("PATCH", "/services/s", withHeaders(asJSON, headers{"If-Match": `"x", ` + first}), `{"port":81}`).wantStatus(200).header.Get("ETag")
	if second == first {
		t.Error("a change left the ETag")
	}
	s.do("PUT", "/services/s", withHeaders(asJSON, headers{"If-Match": first}), `{"host":"i"}`).wantStatus(412)
	third := s.do("PUT", "/services/s", withHeaders(asJSON, headers{"If-Match": "W/" + second}), `{"host":"i"}`).wantStatus(200).header.Get("ETag")
	s.do("PUT", "/services/s", withHeaders(asJSON, headers{"If-None-Match": "*"}), `{"host":"j"}`).wantStatus(412).wantBody("If-None-Match: the entity exists")
	s.do("PUT", "/services/new", withHeaders(asJSON, headers{"If-None-Match": "*"}), `{"host":"j"}`).wantStatus(200)
	s.do("PUT", "/services/none", withHeaders(asJSON, headers{"If-Match": "*"}), `{"host":"j"}`).wantStatus(412).wantBody("the entity does not exist")
	s.do("GET", "/services/none", nil, "").wantStatus(404)
	s.do("DELETE", "/services/s", headers{"If-Match": second}, "").wantStatus(412)
	s.do("DELETE", "/services/none", headers{"If-Match": second}, "").wantStatus(412)
	s.do("GET", "/services/s", nil, "").wantStatus(200).wantBody(`"host":"i"`)
	s.do("DELETE", "/services/s", headers{"If-Match": third}, "").wantStatus(204)
	s.do("DELETE", "/services/new", headers{"If-Match": "*"}, "").wantStatus(204)
	for _, bad := range []string{"x", `"x`, `"x" "y"`, `W/`, `"x", *`} {
		s.do("DELETE", "/services/none", headers{"If-Match": bad}, "").wantStatus(400).wantBody("is not a list of entity tags")
		s.do("PATCH", "/services/none", withHeaders(asJSON, headers{"If-None-Match": bad}), `{}`).wantStatus(400)
	}
}

// TestETagOnNestedPaths checks preconditions on nested and reference paths.
func TestETagOnNestedPaths(t *testing.T) {
	s := newServer(t, nil)
	tag := s.do("POST", "/services", asJSON, `{"name":"s","host":"h"}`).wantStatus(201).header.Get("ETag")
	s.do("POST", "/services/s/routes", asJSON, `{"name":"r","paths":["/"]}`).wantStatus(201)
	if got := s.do("GET", "/routes/r/service", nil, "").wantStatus(200).header.Get("ETag"); got != tag {
		t.Errorf("through its route the service has the ETag %q, want %q", got, tag)
	}
	s.do("PATCH", "/routes/r/service", withHeaders(asJSON, headers{"If-Match": `"x"`}), `{"port":81}`).wantStatus(412)
	s.do("PATCH", "/routes/r/service", withHeaders(asJSON, headers{"If-Match": tag}), `{"port":81}`).wantStatus(200)
	s.do("PUT", "/routes/r/service", withHeaders(asJSON, headers{"If-Match": tag}), `{"host":"i"}`).wantStatus(412)
	s.do("PATCH", "/services/s/routes/r", withHeaders(asJSON, headers{"If-Match": `"x"`}), `{"paths":["/a"]}`).wantStatus(412)
	s.do("DELETE", "/services/s/routes/r", headers{"If-Match": `"x"`}, "").wantStatus(412)

	// A ttl that counts down does not change the ETag.
	s.do("POST", "/consumers", asJSON, `{"username":"u"}`).wantStatus(201)
	key := s.do("POST", "/consumers/u/key-auth", asJSON, `{"key":"k","ttl":1000}`).wantStatus(201).header.Get("ETag")
	s.do("PATCH", "/consumers/u/key-auth/k", withHeaders(asJSON, headers{"If-Match": key}), `{"tags":["t"]}`).wantStatus(200)
}

func TestCompression(t *testing.T) {
	s := newServer(t, nil)
	requested := headers{"Accept-Encoding": "br;q=1.0, gzip;q=0.5"}
	plain := s.do("GET", "/schemas/upstreams", headers{"Accept-Encoding": "identity"}, "").wantStatus(200)
	if plain.header.Get("Content-Encoding") != "" || plain.header.Get("Vary") != "" {
		t.Errorf("what was not asked for: %v", plain.header)
	}

	compressed := s.do("GET", "/schemas/upstreams", requested, "").wantStatus(200)
	if compressed.header.Get("Content-Encoding") != "gzip" || compressed.header.Get("Vary") != "Accept-Encoding" || len(compressed.body) >= len(plain.body) {
		t.Fatalf("%d bytes of %d: %v", len(compressed.body), len(plain.body), compressed.header)
	}
	r, err := gzip.NewReader(strings.NewReader(compressed.body))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(r); err != nil || string(got) != plain.body {
		t.Errorf("another body: %v", err)
	}

	tag := compressed.header.Get("ETag")
	if tag != "W/"+plain.header.Get("ETag") {
		t.Errorf("ETag %q, uncompressed %q", tag, plain.header.Get("ETag"))
	}
	s.do("GET", "/schemas/upstreams", withHeaders(requested, headers{"If-None-Match": tag}), "").wantStatus(304)

	for _, no := range []string{"gzip;q=0", "*;q=0", "br", "", "gzip;q=x"} {
		if got := s.do("GET", "/schemas/upstreams", headers{"Accept-Encoding": no}, "").header.Get("Content-Encoding"); got != "" {
			t.Errorf("Accept-Encoding %q gave %s", no, got)
		}
	}
	if got := s.do("GET", "/schemas/upstreams", headers{"Accept-Encoding": "*"}, "").header.Get("Content-Encoding"); got != "gzip" {
		t.Errorf("Accept-Encoding * gave %q", got)
	}
	if got := s.do("GET", "/services", requested, "").header.Get("Content-Encoding"); got != "" {
		t.Error("a body of some bytes is compressed")
	}
}

func TestCompressedBodies(t *testing.T) {
	s := newServer(t, func(o *admin.Options) { o.MaxBody = 1 << 16 })
	zip := func(text string) string {
		var out bytes.Buffer
		w := gzip.NewWriter(&out)
		if _, err := w.Write([]byte(text)); err != nil {
			t.Fatal(err)
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	coded := headers{"Content-Encoding": "gzip"}
	s.do("POST", "/services", withHeaders(asJSON, coded), zip(`{"name":"a","host":"h"}`)).wantStatus(201)
	s.do("POST", "/services", withHeaders(asForm, coded), zip(`name=b&host=h`)).wantStatus(201)
	s.do("POST", "/services", withHeaders(asJSON, headers{"Content-Encoding": "identity"}), `{"name":"c","host":"h"}`).wantStatus(201)
	s.do("POST", "/services", withHeaders(asJSON, coded), `{"name":"d","host":"h"}`).wantStatus(400).wantBody("cannot decompress the request body")
	whole := zip(`{"name":"d","host":"h"}`)
	s.do("POST", "/services", withHeaders(asJSON, coded), whole[:len(whole)-6]).wantStatus(400)
	s.do("POST", "/services", withHeaders(asJSON, coded), zip(strings.Repeat(" ", 1<<17))).wantStatus(http.StatusRequestEntityTooLarge)
	refused := s.do("POST", "/services", withHeaders(asJSON, headers{"Content-Encoding": "br"}), "x").
		wantStatus(415).
		wantBody("Content-Encoding 'br' is not supported")
	if refused.header.Get("Accept-Encoding") != "gzip" {
		t.Errorf("a refusal says Accept-Encoding %q", refused.header.Get("Accept-Encoding"))
	}
	s.do("GET", "/services/d", nil, "").wantStatus(404)
}

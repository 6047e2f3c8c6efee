package admin_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
)

type rows struct {
	Data []struct {
		Name, Username, Target string
	}
	Next, Offset string
}

func (r rows) names() string {
	var out []string
	for _, e := range r.Data {
		out = append(out, e.Name+e.Username+e.Target)
	}
	return strings.Join(out, " ")
}

func TestNameContains(t *testing.T) {
	s := newServer(t, nil)
	for i, name := range []string{"pay-api", "PAYMENTS", "shop", "repay~ä", "other"} {
		s.do("PUT", fmt.Sprintf("/services/00000000-0000-4000-8000-%012d", i), asJSON, `{"name":"`+name+`","host":"pay.example","tags":["pay"]}`).
			wantStatus(200)
	}
	s.do("POST", "/services", asJSON, `{"host":"pay"}`).wantStatus(201)

	list := func(path string) rows {
		t.Helper()
		var got rows
		s.do("GET", path, nil, "").wantStatus(200).decode(&got)
		return got
	}

	if got := list("/services?name_contains=pay").names(); got != "pay-api PAYMENTS repay~ä" {
		t.Errorf("names with pay: %s", got)
	}
	if got := list("/services?name_contains=" + url.QueryEscape("ä")).names(); got != "repay~ä" {
		t.Errorf("names with ä: %s", got)
	}
	if got := list("/services?name_contains=pay&tags=pay").names(); got != "pay-api PAYMENTS repay~ä" {
		t.Errorf("names with pay and tags: %s", got)
	}
	if got := list("/services?name_contains=nope").names(); got != "" {
		t.Errorf("names with nope: %s", got)
	}

	first := list("/services?name_contains=pay&size=2&tags=pay")
	if first.names() != "pay-api PAYMENTS" || first.Next != "/services?offset="+first.Offset+"&tags=pay&size=2&name_contains=pay" {
		t.Fatalf("first page: %+v", first)
	}
	if second := list(first.Next); second.names() != "repay~ä" || second.Next != "" {
		t.Errorf("second page: %+v", second)
	}

	s.do("POST", "/services/shop/routes", asJSON, `{"name":"pay-in","paths":["/a"]}`).wantStatus(201)
	s.do("POST", "/services/shop/routes", asJSON, `{"name":"out","paths":["/b"]}`).wantStatus(201)
	if got := list("/services/shop/routes?name_contains=PAY").names(); got != "pay-in" {
		t.Errorf("routes of shop with PAY: %s", got)
	}

	s.do("POST", "/consumers", asJSON, `{"username":"a \"quoted\" name"}`).wantStatus(201)
	if got := list("/consumers?name_contains=" + url.QueryEscape(`"Quoted"`)).names(); got != `a "quoted" name` {
		t.Errorf("consumers: %s", got)
	}

	s.do("GET", "/certificates?name_contains=x", nil, "").wantStatus(400).wantBody("invalid option (name_contains: cannot be used with 'certificates')")
}

func TestTargetsListedNewestFirst(t *testing.T) {
	s := newServer(t, nil)
	s.do("POST", "/upstreams", asJSON, `{"name":"u"}`).wantStatus(201)
	for i := range 3 {
		body := fmt.Sprintf(`{"target":"h%d:1","created_at":%d.5,"tags":["t%d"]}`, i, 1000+i, i)
		s.do("POST", "/upstreams/u/targets", asJSON, body).wantStatus(201)
	}
	var got rows
	s.do("GET", "/upstreams/u/targets?size=2", nil, "").wantStatus(200).decode(&got)
	if got.names() != "h2:1 h1:1" || got.Next != "/upstreams/u/targets?offset=2" {
		t.Fatalf("first page: %+v", got)
	}
	var rest rows
	s.do("GET", got.Next, nil, "").wantStatus(200).decode(&rest)
	if rest.names() != "h0:1" || rest.Next != "" {
		t.Errorf("second page: %+v", rest)
	}
	s.do("GET", "/upstreams/u/targets?offset=x", nil, "").wantStatus(400).wantBody("'x' is not a valid offset")
	s.do("GET", "/upstreams/u/targets?offset=9", nil, "").wantStatus(200).wantBody(`"data":[]`)
	s.do("GET", "/upstreams/u/targets/all?size=2", nil, "").wantStatus(200).decode(&got)
	if !strings.HasPrefix(got.Next, "/upstreams/u/targets/all?offset=W") {
		t.Errorf("next of all: %s", got.Next)
	}
	// In Kong, PUT updates targets but never creates them.
	s.do("PUT", "/upstreams/u/targets/h9:1", asJSON, `{"weight":1}`).wantStatus(404)
	s.do("PUT", "/upstreams/u/targets/h1:1", asJSON, `{"weight":7}`).wantStatus(200).wantBody(`"tags":["t1"]`).wantBody(`"weight":7`)
	s.do("POST", "/upstreams/u/targets/h1:1/healthy", nil, "").wantStatus(405)
	s.do("PUT", "/upstreams/u/targets/h1:1/healthy", nil, "").wantStatus(204)
}

// TestInvalidKeys requests entities by keys that are invalid for their kind.
func TestInvalidKeys(t *testing.T) {
	s := newServer(t, nil)
	for _, path := range []string{"/services/a%20b", "/services/a%20b/routes", "/plugins/a%20b", "/certificates/1.2.3.4", "/ca_certificates/x"} {
		s.do("GET", path, nil, "").wantStatus(400).wantBody("invalid ")
	}
	for _, method := range []string{"PATCH", "PUT", "DELETE"} {
		s.do(method, "/services/a%20b", asJSON, `{"host":"h"}`).wantStatus(400).wantBody(`"name":"invalid unique name"`).wantBody(`"code":10`)
	}
	s.do("GET", "/ca_certificates/x", nil, "").
		wantStatus(400).
		wantBody(`"message":"invalid primary key: '{id=\"expected a valid UUID\"}'"`).
		wantBody(`"code":1`)
	s.do("GET", "/consumers?custom_id=", nil, "").wantStatus(400).wantBody("custom_id must be an unempty string")
	for filter, reason := range map[string]string{
		",a": "invalid filter syntax", "a,,b": "invalid filter syntax", "a/b,c": "invalid filter syntax", "a%00": "invalid filter syntax",
		"a,b,c,d,e,f": "cannot query more than 5 tags", "": "cannot be null",
	} {
		s.do("GET", "/services?tags="+filter, nil, "").wantStatus(400).wantBody("invalid option (tags: " + reason + ")")
	}
	s.do("GET", "/services?tags=a/b/", nil, "").wantStatus(200)
	s.do("GET", "/tags/%FF", nil, "").wantStatus(400).wantBody(`"name":"invalid unique tag"`).wantBody("invalid utf-8")
	s.do("GET", "/services?"+strings.Repeat("a=1&", 1001), nil, "").wantStatus(400).wantBody("Too many arguments")
	s.do("POST", "/services", asForm, strings.Repeat("a=1&", 1001)).wantStatus(400).wantBody("Too many arguments")
}

// TestWriteThroughReferences writes entities through paths such as /routes/{routes}/service.
func TestWriteThroughReferences(t *testing.T) {
	s := newServer(t, nil)
	s.do("POST", "/routes", asJSON, `{"name":"r","paths":["/"]}`).wantStatus(201)
	s.do("GET", "/routes/r/service", nil, "").wantStatus(404)
	s.do("DELETE", "/routes/r/service", nil, "").wantStatus(404)
	s.do("PATCH", "/routes/r/service", asJSON, `{"host":"h"}`).wantStatus(404)
	s.do("PUT", "/routes/nope/service", asJSON, `{"host":"h"}`).wantStatus(404)
	s.do("PUT", "/routes/r/service", asJSON, `{"host":5}`).wantStatus(400)
	var created struct{ ID string }
	s.do("PUT", "/routes/r/service", asJSON, `{"host":"h"}`).wantStatus(200).decode(&created)
	s.do("GET", "/routes/r", nil, "").wantStatus(200).wantBody(`"service":{"id":"` + created.ID + `"}`)
	s.do("PUT", "/routes/r/service", asJSON, `{"host":"i"}`).wantStatus(200).wantBody(created.ID)
	if got := s.do("DELETE", "/routes/r/service", nil, "").wantStatus(405).header.Get("Allow"); got != "GET, HEAD, OPTIONS, PATCH, PUT" {
		t.Errorf("Allow: %s", got)
	}
}

// TestUppercaseIDs checks that ids are case-insensitive, as in Kong's database. Some systems generate
// uppercase UUIDs.
func TestUppercaseIDs(t *testing.T) {
	s := newServer(t, nil)
	const upper, lower = "ABCDEF00-0000-4000-8000-00000000000A", "abcdef00-0000-4000-8000-00000000000a"
	s.do("POST", "/services", asForm, "host=h&id="+upper).wantStatus(201).wantBody(`"id":"` + lower + `"`)
	for _, id := range []string{upper, lower} {
		s.do("GET", "/services/"+id, nil, "").wantStatus(200)
		s.do("POST", "/routes", asForm, "paths[]=/&service.id="+id).wantStatus(201).wantBody(`"service":{"id":"` + lower + `"}`)
	}
}

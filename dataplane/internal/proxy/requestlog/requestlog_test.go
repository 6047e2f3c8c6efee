package requestlog

import (
	"encoding/json"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

var epoch = time.Unix(1_800_000_000, 0)

func record(n int, outcome string, status int, route string) *Record {
	return &Record{
		ID:      strconv.Itoa(n),
		Start:   epoch.Add(time.Duration(n) * time.Millisecond),
		Outcome: outcome,
		Status:  status,
		Route:   Ref{route, route + "-name"},
	}
}

func TestFloodLeavesRareFailures(t *testing.T) {
	b := New(1000)
	b.Add(record(0, Failed, 502, "a"))
	var flood sync.WaitGroup
	for worker := range 4 {
		flood.Go(func() {
			for i := range 5000 {
				b.Add(record(1+worker+4*i, Refused, 404, ""))
			}
			b.Find(&Query{Limit: 10})
		})
	}
	flood.Wait()
	all := b.Find(&Query{Limit: 5000})
	if len(all) != 1000 || all[len(all)-1].Status != 502 {
		t.Fatalf("kept %d records, the oldest with status %d; want 1000 and 502", len(all), all[len(all)-1].Status)
	}
	// After an hour, the rare record makes room too.
	for i := range 5000 {
		b.Add(record(4_000_000+i, Refused, 404, ""))
	}
	if found := b.Find(&Query{ID: "0", Limit: 1}); len(found) != 0 {
		t.Error("an old record is still protected")
	}
	r := record(5_000_000, Refused, 404, "")
	if n := testing.AllocsPerRun(1000, func() { b.Add(r) }); n != 1 {
		t.Errorf("a full buffer allocates %v times for a record, want once for its text", n)
	}
}

func TestFind(t *testing.T) {
	b := New(512)
	team := record(4, Slow, 200, "c")
	team.Workspace, team.Consumer, team.Service = Ref{"w", "team"}, Ref{"u", "alice"}, Ref{"s", "orders"}
	for _, r := range []*Record{record(1, Refused, 404, ""), record(2, Failed, 502, "a"), record(3, Refused, 401, "b"), team} {
		b.Add(r)
	}
	for query, want := range map[string]string{
		`{}`: "4321", `{"limit":2}`: "43", `{"id":"2"}`: "2", `{"route":"a"}`: "2", `{"route":"b-name"}`: "3", `{"route":"x"}`: "",
		`{"service":"orders"}`: "4", `{"consumer":"u"}`: "4", `{"outcome":"refused"}`: "31", `{"statuses":[[401,401],[500,599]]}`: "32",
		`{"workspace":""}`: "32", `{"workspace":"w"}`: "4", `{"since":1800000000003}`: "43",
		`{"until":{"time":1800000000003,"limit":2}}`: "32", `{"since":1800000000002,"until":{"time":1800000000002,"limit":9}}`: "2",
		`{"consumer_search":{"text":"lic","limit":1}}`: "4", `{"consumer_search":{"text":"u","limit":1}}`: "4",
		`{"consumer_search":{"text":"bob","limit":1}}`: "", `{"consumer_search":{"text":"lic","limit":0}}`: "",
	} {
		q, got := Query{Limit: 10}, ""
		if err := json.Unmarshal([]byte(query), &q); err != nil {
			t.Fatal(err)
		}
		for _, r := range b.Find(&q) {
			got += r.ID
		}
		if got != want {
			t.Errorf("%s: found %q, want %q", query, got, want)
		}
	}
}

// A client chooses the host and path, and JSON escapes "<" in six bytes.
func TestRecordsAndRepliesAreBounded(t *testing.T) {
	b := New(1000)
	for i := range 2000 {
		r := record(i, Refused, 404, "")
		r.NumTries = MaxTries
		r.eachString(func(s *string, _ int) { *s += strings.Repeat("<", 5000) })
		b.Add(r)
	}
	found := b.Find(&Query{Limit: 1000})
	if n := found[0].copyStrings(); n > 3<<10 {
		t.Errorf("a record has %d bytes of text", n)
	}
	reply, err := Encode(found)
	text, _ := json.Marshal(reply)
	if err != nil || !reply.Truncated || len(reply.Data) == 0 || len(text) > 4<<20 {
		t.Errorf("%d records in %d bytes, truncated: %v, error: %v", len(reply.Data), len(text), reply.Truncated, err)
	}
}

func TestMask(t *testing.T) {
	x := &pdk.Exchange{Credential: pdk.Credential{Token: "removedtoken"}}
	x.Request.RawQuery, x.Request.Buffered = "pin=123&name=J%C3%BCrgen&bare", []byte(`{"card":"4111"}`)
	x.Request.Header.Add("Cookie", "session=abcdefghijklmnop")
	x.Request.Header.Add("Authorization", "Basic dXNyOmh1bnRlcjI=") // usr:hunter2
	x.Request.Header.Add("Accept", "application/json")
	for message, want := range map[string]string{
		"expected json.":                            "expected json.",
		"pin 123 of Jürgen (bare)":                  "pin *** of *** (***)",
		"bad card '4111'":                           "bad card '***'",
		"cookie abcdefghij... or xabcdefghijklmnop": "cookie ***... or ***",
		"password hunter2, token removedtoken":      "password ***, token ***",
		`Get "https://u:pw@a.test/x?key=k": EOF`:    `Get "https://a.test/x?": EOF`,
		"first\nstack traceback":                    "first",
		strings.Repeat("w ", 40) + "123":            strings.Repeat("w ", 31) + "w",
		"long " + strings.Repeat("w", 300):          "long",
	} {
		if got := Mask(x, message); got != want {
			t.Errorf("Mask(%q) = %q, want %q", message, got, want)
		}
	}
	if x.Request.Header.Add("Content-Encoding", "gzip"); Mask(x, "anything") != "" {
		t.Error("a message was kept although the body cannot be checked")
	}
}

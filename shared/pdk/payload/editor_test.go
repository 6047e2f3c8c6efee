package payload_test

import (
	"bytes"
	"encoding/json"
	"io"
	"testing"
	"testing/iotest"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
)

// FuzzStream checks that a streamed edit gives the same object as an edit in memory.
func FuzzStream(f *testing.F) {
	for _, seed := range []string{
		`{}`, `{"rm":{"a":[1]}}`, `{"x":[{"rm":1,"y":[]},2],"r\u006d":1,"list":"a","old":1.0,"z":null}`, `{"rm":1,"rm":2,"new":3}`,
		`{"a":1,}`, `{"a"}`, `{"a":`, `{"old":`, `{} {}`, `[]`, ``,
	} {
		f.Add([]byte(seed))
	}

	e := payload.Editor{Remove: []string{"rm"}, Touched: []string{"old", "new", "list"}, Edit: func(p *payload.Payload) {
		p.Del("rm")
		p.Rename("old", "new")
		p.Add("list", "x")
	}}

	f.Fuzz(func(t *testing.T, body []byte) {
		streamed, err := io.ReadAll(e.Stream(iotest.OneByteReader(bytes.NewReader(body))))
		if valid := json.Valid(body) && payload.StartsWith(body, '{'); valid != (err == nil) {
			t.Fatalf("%q: got error %v", body, err)
		}
		if err != nil {
			return
		}

		decode := func(b []byte) (v any) {
			d := json.NewDecoder(bytes.NewReader(b))
			d.UseNumber()
			if err := d.Decode(&v); err != nil {
				t.Fatalf("%q: %v", b, err)
			}
			return v
		}
		whole, _ := e.Apply(body)
		if diff := cmp.Diff(decode(whole), decode(streamed)); diff != "" {
			t.Errorf("%q: %s", body, diff)
		}
	})
}

// FuzzAppendFor checks that an edit without copies gives the same bytes and errors as Apply.
func FuzzAppendFor(f *testing.F) {
	for _, seed := range []string{
		`{}`, "\ufeff { \"rm\" : 1 , \"list\" : \"\\u00e9\xff\" ,\n\"old\" : [ 1 ] } ", `{"a":1,"a":2}`, `{"rm":1,}`, `{"a":1,}`, `[{"rm":1}]`, ``,
	} {
		f.Add([]byte(seed))
	}
	e := payload.Editor{Remove: []string{"rm"}, Hidden: []string{"rm"}, Touched: []string{"old", "new", "list"}, Edit: func(p *payload.Payload) {
		p.Del("rm")
		p.Rename("old", "new")
		p.Add("list", "x")
	}}
	f.Fuzz(func(t *testing.T, body []byte) {
		original := bytes.Clone(body)
		want, wantErr := e.Apply(original)
		got, isObject, err := e.AppendFor(new(pdk.Exchange), []byte("prefix"), body)
		if !isObject {
			got = append(got, body...)
		}
		if (err == nil) != (wantErr == nil) || err == nil && string(got) != "prefix"+string(want) || !bytes.Equal(body, original) {
			t.Errorf("%q: got %q, %v; want %q, %v", original, got, err, want, wantErr)
		}
	})
}

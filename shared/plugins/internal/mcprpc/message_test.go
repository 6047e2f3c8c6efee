package mcprpc

import (
	"encoding/json"
	"testing"
)

// FuzzParse compares accepted messages with encoding/json, which ignores case and lets the last member win.
func FuzzParse(f *testing.F) {
	for _, rest := range []string{`{"name":"\u0061"}`, `{"name":"a","NAME":"b"}`, `{"name":"a"},"paramſ":{"name":"b"}`, `{"name":"a","n\u0061me":"b"}`} {
		f.Add([]byte(`{"jsonrpc":"2.0","id":1,"method":"tools\/call","params":` + rest + `}`))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		m, refusal := parse(body)
		if refusal != nil {
			return
		}
		var want struct {
			Method string
			Params struct{ Name string }
		}
		_ = json.Unmarshal(body, &want)
		if m.Method != want.Method || (m.Method == CallTool && m.Tool != want.Params.Name) {
			t.Errorf("parse(%s) = %+v, want %+v", body, m, want)
		}
	})
}

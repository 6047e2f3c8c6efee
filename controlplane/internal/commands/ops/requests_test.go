package ops

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
	"github.com/sluice-gateway/sluice/shared/dial"
)

func TestRuleMatchesArePrinted(t *testing.T) {
	const record = `{"id":"1","rule_matches":[
		{"rule":942100,"message":"SQL injection","part":"argument json.note","exclusion":{"argument":"json.note","rule":942100}},
		{"rule":1,"message":"a\u001b[2J\nb","part":"header \u001b[2J\t\u009b","exclusion":{"header":"` + "\u009b\u202e" + `"}}]}`
	const want = `  rule 942100 matched argument json.note: "SQL injection"
    exclusion: {"argument":"json.note","rule":942100}
  rule 1 matched header  [2J  : "a\x1b[2J\nb"
    exclusion: {"header":"  "}
`
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/requests/1", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, record) })
	mux.HandleFunc("/debug/requests/2", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"id":"2"}`) })
	mux.HandleFunc("/debug/requests", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"data":[`+record+`]}`) })
	server := httptest.NewServer(mux)
	defer server.Close()
	var out strings.Builder
	requests := Requests{Client: local.NewClient(dial.NewTransport(0), server.URL, nil), Out: &out, Warnings: &out}

	if err := requests.Show(t.Context(), "1"); err != nil || !strings.Contains(out.String(), want) {
		t.Errorf("Show() = %v, and printed:\n%swant:\n%s", err, &out, want)
	}

	out.Reset()
	if err := requests.printTraced(t.Context(), "t", 1, map[string]bool{}); err != nil || !strings.Contains(out.String(), want) {
		t.Errorf("printTraced() = %v, and printed:\n%swant:\n%s", err, &out, want)
	}

	out.Reset()
	if err := requests.Show(t.Context(), "2"); err != nil || strings.Contains(out.String(), "exclusion") {
		t.Errorf("Show() = %v, and printed for a request without matches:\n%s", err, &out)
	}
}

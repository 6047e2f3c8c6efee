package opentelemetry

import (
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
)

func TestPartialSuccessIsLogged(t *testing.T) {
	for response, want := range map[string]string{
		"\x0a\x0b\x08\x03\x12\x07too old": `rejected=3 message="too old"`,
		"\x0a\x00":                        "", "": "", "{}": "", "\x0a\x7f": "",
	} {
		var out strings.Builder
		logPartialSuccess(hclog.New(&hclog.LoggerOptions{Output: &out}), "traces", []byte(response))
		if got := out.String(); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q: got %q, want %q", response, got, want)
		}
	}
}

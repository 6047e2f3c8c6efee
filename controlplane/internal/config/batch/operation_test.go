package batch_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/batch"
)

// violationOf returns the message for a body that does not decode.
func violationOf(t *testing.T, body string) string {
	t.Helper()
	var request struct {
		Stages []struct {
			Percent int               `json:"percent"`
			Labels  map[string]string `json:"labels"`
		} `json:"stages"`
	}
	d := json.NewDecoder(strings.NewReader(body))
	d.DisallowUnknownFields()
	err := d.Decode(&request)
	if err == nil {
		t.Fatalf("%.40s decodes", body)
	}
	return batch.Violation("body", err).Error()
}

func TestViolationNamesTheField(t *testing.T) {
	for body, reason := range map[string]string{
		`[]`:                              "body: expected an object",
		`{"stage":1}`:                     "stage: unknown field",
		`{"stages":[1]}`:                  "stages: expected an object",
		`{"stages":[{},{"percent":"x"}]}`: "stages.percent: expected an integer",
	} {
		if got, want := violationOf(t, body), "schema violation ("+reason+")"; got != want {
			t.Errorf("%s: got %q, want %q", body, got, want)
		}
	}
}

func TestViolationOfLongNameIsShort(t *testing.T) {
	for _, unit := range []string{"ab", "a.", "..", "1."} {
		for _, template := range []string{`{"NAME":1}`, `{"stages":[{"labels":{"NAME":1}}]}`} {
			body := strings.Replace(template, "NAME", strings.Repeat(unit, 2000), 1)
			if got := len(violationOf(t, body)); got > 2048 {
				t.Errorf("%.40s: the message has %d bytes, want at most 2048", body, got)
			}
		}
	}
}

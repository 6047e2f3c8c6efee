package cli

import (
	"testing"
	"time"
)

func TestParseTime(t *testing.T) {
	now := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]string{
		"30m":                         "2026-01-31T11:30:00Z",
		"7d":                          "2026-01-24T12:00:00Z",
		"1769860800":                  "2026-01-31T12:00:00Z",
		"2026-01-31T12:00:00.5+01:00": "2026-01-31T11:00:00.5Z",
		"1769860800000":               "",
		"2026-01-31":                  "",
		"-5m":                         "",
		"yesterday":                   "",
	} {
		got := ""
		if at, err := parseTime(text, now); err == nil {
			got = at.UTC().Format(time.RFC3339Nano)
		}
		if got != want {
			t.Errorf("parseTime(%q) = %q, want %q", text, got, want)
		}
	}
}

package settings

import (
	"slices"
	"strings"
	"testing"
)

func TestFileEncodings(t *testing.T) {
	const text = "log_level = warn\n# note\ndatabase = off\n"
	want := []fileLine{{number: 1, key: "log_level", text: "warn"}, {number: 3, key: "database", text: "off"}}
	for name, variant := range map[string]string{
		"BOM":          "\ufeff" + text,
		"concatenated": strings.Replace(text, "database", "\ufeffdatabase", 1),
		"CR":           strings.ReplaceAll(text, "\n", "\r"),
		"CRLF":         strings.ReplaceAll(text, "\n", "\r\n"),
		"UTF-16":       "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00",
	} {
		if got, bad := parseFile(variant); !slices.Equal(got, want) || bad != nil {
			t.Errorf("%s: got %v and bad lines %v, want %v", name, got, bad, want)
		}
	}
}

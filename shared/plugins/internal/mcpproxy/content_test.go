package mcpproxy

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

func TestMultipartContents(t *testing.T) {
	const part = "--b\r\n\r\ntext\r\n"
	r := &request{x: new(pdk.Exchange)}
	for body, want := range map[string]int{
		part + part + "--b--": 2, part + part: 1, "plain": 1, strings.Repeat(part, maxParts) + "--b--": maxParts, strings.Repeat(part, maxParts+1) + "--b--": 1,
	} {
		if got := len(r.contentsOf("multipart/mixed; boundary=b", []byte(body))); got != want {
			t.Errorf("%q has %d items, want %d", body, got, want)
		}
	}
}

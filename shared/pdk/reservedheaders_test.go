package pdk

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// The end-to-end test TestBackendReceivesWhatTheManualSays sends the page's names through a gateway.
func TestManualListsTheReservedHeaders(t *testing.T) {
	page, err := os.ReadFile("../../docs/traffic/backend-headers.md")
	if err != nil {
		t.Fatal(err)
	}

	for sender, heading := range map[HeaderSender]string{NoSender: "Set only by plugins", TrustedSender: "Passed only from trusted_ips"} {
		_, section, _ := strings.Cut(string(page), "## "+heading+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		var listed []string
		for _, match := range regexp.MustCompile("`([A-Z][\\w-]+)`").FindAllStringSubmatch(section, -1) {
			listed = append(listed, match[1])
		}
		slices.Sort(listed)
		if diff := cmp.Diff(slices.Sorted(strings.FieldsSeq(reservedHeaders[sender])), listed); diff != "" {
			t.Errorf("%s (-code +page):\n%s", heading, diff)
		}
	}
}

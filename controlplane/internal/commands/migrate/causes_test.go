package migrate

import (
	"fmt"
	"slices"
	"testing"
)

func TestGroupByCause(t *testing.T) {
	lines := []string{"_format_version: required field missing", `services[0] "a: b": port: expected an integer`}
	for i := range 500 {
		lines = append(lines, fmt.Sprintf(`kong.yml:7: routes[%d].plugins[0] "jq": name: missing (in route "r%[1]d")`, i))
	}
	want := []string{
		"500 entities: name: missing",
		`  kong.yml:7: routes[0].plugins[0] "jq" (in route "r0")`,
		`  kong.yml:7: routes[1].plugins[0] "jq" (in route "r1")`,
		`  kong.yml:7: routes[2].plugins[0] "jq" (in route "r2")`,
		"  and 497 more; --all-errors lists them",
		lines[1], lines[0],
	}
	if got := groupByCause(lines); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

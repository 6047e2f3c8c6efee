package catalog_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
)

func TestTrafficDoesNotMoveAwayFromAnAttachedPlugin(t *testing.T) {
	const stored = `"services": [{"name": "a", "host": "a", "tags": ["t"]}, {"name": "b", "host": "b", "tags": ["t"]}],
		"routes": [{"id": "` + syncedID + `", "name": "r", "paths": ["/r"], "service": "a", "tags": ["t"]}],`
	const onRoute = stored + `"plugins": [{"name": "key-auth", "route": "r"}]`
	const onService = stored + `"plugins": [{"name": "key-auth", "service": "a"}]`
	route := func(name, path, more string) string {
		return fmt.Sprintf(`{"name": %q, "paths": [%q], "service": "b", "tags": ["t"]%s}`, name, path, more)
	}
	withoutA := func(routes ...string) string {
		return `"services": [{"name": "b", "host": "b", "tags": ["t"]}], "routes": [` + strings.Join(routes, ",") + `]`
	}
	team := bulk.Selection{Tags: []string{"t"}}
	successor := route("new", "/r", "")
	newFixture(t).checkSyncs([]syncCase{
		{name: "same path", stored: onRoute, selection: team, document: withoutA(route("r", "/r", "")), want: "-a ~r"},
		{name: "new path", stored: onRoute, selection: team, document: withoutA(route("r", "/x", "")), want: "-a ~r"},
		{name: "path taken over", stored: onRoute, selection: team, document: withoutA(route("r", "/x", ""), successor), refused: "takes the conditions"},
		{
			name:      "settled by ID",
			stored:    onRoute,
			selection: team,
			document:  withoutA(route("r", "/x", `, "id": "`+syncedID+`"`), successor),
			want:      "+new -a ~r",
		},
		{name: "possible rename", stored: onRoute, selection: team, document: withoutA(route("new", "/x", "")), refused: "for a rename"},
		{name: "another service", stored: onService, selection: team, document: withoutA(route("r", "/r", "")), refused: "but not its routes"},
		{name: "traffic ends", stored: onService, selection: team, document: withoutA(), want: "-a -key-auth -r"},
	})
}

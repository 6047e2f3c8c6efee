package catalog_test

import (
	"testing"
)

func TestRouteMustSuitItsStoredBackendsAndMirrors(t *testing.T) {
	with := func(kind, more string) string {
		return `"services": [{"name": "s", "host": "h"}], "routes": [{"name": "r", "paths": ["/"]}], "` +
			kind + `": [{"route": "r", "service": "s"` + more + `}]`
	}
	const toService = `"routes": [{"name": "r", "paths": ["/"], "service": "s"}]`
	const toStream = `"routes": [{"name": "r", "protocols": ["tcp"], "destinations": [{"port": 9000}]}]`
	filtered := with("route_backends", `, "filters": {"request_headers": {"remove": ["a"]}}`)
	newFixture(t).checkSyncs([]syncCase{
		{name: "service and backend", stored: with("route_backends", ""), document: toService, merge: true, refused: "both a service and backends"},
		{name: "service and mirror", stored: with("route_mirrors", ""), document: toService, merge: true, want: "~r"},
		{name: "stream and backend", stored: with("route_backends", ""), document: toStream, merge: true, want: "~r"},
		{name: "stream and filters", stored: filtered, document: toStream, merge: true, refused: "cannot have filters"},
		{name: "stream and mirror", stored: with("route_mirrors", ""), document: toStream, merge: true, refused: "cannot have mirrors"},
	})
}

package record

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// There are more routes than slots, and versions of one route share its ID.
func TestCachedRouteEqualsUncached(t *testing.T) {
	routes := []*entity.Route{nil, {ID: "large", Name: strings.Repeat("x", maxCachedRouteBytes)}}
	for i := range 2 * routeCacheSlots {
		routes = append(routes, &entity.Route{ID: strconv.Itoa(i / 2), Name: strings.Repeat("n", i)})
	}
	services := []*entity.Service{nil, {ID: "s", Host: "old.test"}, {ID: "s", Host: "new.test"}}
	random := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		x := &pdk.Exchange{Revision: 1, Route: routes[random.IntN(len(routes))], Service: services[random.IntN(len(services))]}
		want := string(routeKey{x.Route, x.Service}.appendJSON([]byte("{")))
		if got := string(appendRouteAndService([]byte("{"), x)); got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
}

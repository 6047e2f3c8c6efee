package admin_test

import "testing"

func TestStoredCollisions(t *testing.T) {
	t.Parallel()
	g := newTenants(t, nil)
	const path = "/clustering/route-collisions"
	victim := g.wantStatus(200, g.root, `PUT /pay/routes/victim {"paths":["/pay"]}`).id()
	g.wantStatus(200, g.root, `PUT /team/routes/taker {"paths":["=/pay/cards","=/pay/bills"]}`)
	g.wantStatus(200, g.root, "GET "+path).wantBody(`"name":"taker","workspace":"team"},"takes_from":{"id":"` + victim)
	g.wantStatus(200, g.team, "GET /team"+path).wantBody("taker").wantAbsent("takes_from")
	g.wantStatus(200, g.root, "GET /pay"+path).wantBody("victim").wantAbsent("taker")
	g.wantStatus(200, g.root, "GET /default"+path).wantBody(`"data":[]`)
	g.wantStatus(403, g.team, "GET "+path, "GET /pay"+path)

	// Only the route that loses requests can declare the overlap intended.
	g.wantStatus(200, g.team, `PATCH /team/routes/taker {"tags":["allow-overlap"]}`, "GET /team"+path).wantBody("taker")
	g.wantStatus(200, g.root, `PATCH /pay/routes/victim {"tags":["allow-overlap"]}`, "GET "+path).wantBody(`"data":[]`)
	g.wantStatus(200, g.root, `PATCH /pay/routes/victim {"tags":null}`)

	g.wantStatus(200, g.team, `PATCH /team/routes/taker {"paths":["=/pay/cards"]}`, "GET /team"+path).wantBody("taker")
	g.wantStatus(409, g.team, `PATCH /team/routes/taker {"paths":["=/pay/cards","=/pay/bills"]}`)
	g.wantStatus(200, g.team, `PATCH /team/routes/taker {"paths":["=/cards"]}`, "GET /team"+path).wantBody(`"data":[]`)
}

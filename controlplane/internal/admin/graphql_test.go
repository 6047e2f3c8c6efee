package admin_test

import "testing"

func TestGraphQLEntitiesStayInTheirWorkspace(t *testing.T) {
	const id, costs = "00000000-0000-4000-8000-000000000001", "/graphql-rate-limiting-advanced/costs"
	g := newTenants(t, nil)
	g.wantStatus(200, g.root, "PUT /pay/services/"+id+` {"host":"a.test"}`, `PUT /team/services/s {"host":"a.test"}`)
	for _, c := range []struct{ top, nested, fields string }{
		{"/degraphql_routes", "/degraphql/routes", `"uri":"/a","query":"{a}"`},
		{costs, costs, `"type_path":"Query.a"`},
	} {
		body := " {" + c.fields + "}"
		g.wantStatus(200, g.root, "PUT /pay/services/"+id+c.nested+"/"+id+body, "GET /pay"+c.top).wantBody(id).wantAbsent("lookup_key")
		g.wantStatus(201, g.team, "POST /team/services/s"+c.nested+body)
		g.wantStatus(200, g.team, "GET /team"+c.top).wantAbsent(id)
		g.wantStatus(403, g.team, "GET /pay"+c.top, "POST /default"+c.top+body)
		g.wantStatus(404, g.team, "GET /team"+c.top+"/"+id, "POST /team/services/"+id+c.nested+body)
		g.wantStatus(400, g.team, "POST /team"+c.top+" {"+c.fields+`,"service":{"id":"`+id+`"}}`)
	}
	g.wantStatus(201, g.root, "POST "+costs+` {"type_path":"Query.a"}`, "POST /team"+costs+` {"type_path":"Query.a"}`)
	g.wantStatus(409, g.root, "POST "+costs+` {"type_path":"Query.a"}`)
}

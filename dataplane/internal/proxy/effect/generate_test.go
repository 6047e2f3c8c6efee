package effect

import (
	"fmt"
	"maps"
	"math/rand/v2"
)

// generator makes entities from so few hosts and paths that many routes overlap.
type generator struct {
	*rand.Rand

	routes int
	// last has the latest body of each route.
	last map[string]object
}

func (g generator) oneOf(values ...string) string { return values[g.IntN(len(values))] }

func (g generator) id(prefix string, count int) string { return fmt.Sprint(prefix, g.IntN(count)) }

func (g generator) path() string {
	return g.oneOf("/a", "/b", "/c", "/ab") + g.oneOf("", "", "/", "/1", "/x", "/x/y", "%2Fx", "/é", "/../b", "//1")
}

func (g generator) routePath() string {
	return g.oneOf(g.path(), g.path(), g.path(), "="+g.path(), "~"+g.path()+g.oneOf(`$`, `/\d+`, `.*`, `(?!/x)`), g.oneOf("/", `~/\w/x`))
}

func (g generator) host() string {
	if g.IntN(40) == 0 {
		return "h1.test."
	}
	return g.oneOf(g.id("h", 14)+".test", g.id("h", 3)+".test", g.oneOf("*.test", "h1.*", "H2.test", "h1.test:8000"))
}

func (g generator) route(id string) object {
	r := object{"name": id, "protocols": []string{"http", "https"}, "service": ref(g.id("s", 6)), "created_at": g.IntN(9)}
	sometimes := func(oneIn int, field string, value any) {
		if g.IntN(oneIn) == 0 {
			r[field] = value
		}
	}
	sometimes(5, "ws_id", "team")
	sometimes(7, "listeners", []string{g.id("l", 2)})
	sometimes(3, "filters", object{"ingress_nginx": object{}})

	switch g.IntN(10) {
	case 0:
		r["protocols"] = []string{"tcp"}
		r["destinations"] = []object{{"port": 9000 + g.IntN(2)}}
	case 1:
		r["expression"] = fmt.Sprintf("http.path %s %q", g.oneOf("==", "^=", "=^"), g.path()) +
			g.oneOf("", ` && http.host == "h1.test"`, ` && http.host =^ ".test"`, ` && http.headers.host == "h2.test"`, ` && http.queries.q == "1"`)
		sometimes(2, "fallback", true)
	case 2:
		r["hosts"] = []string{g.host()}
		sometimes(4, "paths", []string{"~/("}) // held back
	default:
		r["paths"] = []string{g.routePath(), g.routePath()}[g.IntN(2):]
		sometimes(2, "hosts", []string{g.host(), g.host()}[g.IntN(2):])
		sometimes(5, "methods", []string{g.oneOf("GET", "POST")})
		sometimes(9, "headers", object{"x-v": []string{"1"}})
		sometimes(9, "snis", []string{"h1.test"})
	}

	if twin := g.last[g.id("r", g.routes)]; twin != nil && g.IntN(4) == 0 { // only their rank separates the two
		r = maps.Clone(twin)
		r["name"] = id
		r["service"] = ref(g.id("s", 6))
	}
	g.last[id] = r
	return r
}

func (g generator) service() object {
	return object{"protocol": "http", "host": g.id("backend", 99), "port": 80, "enabled": g.IntN(5) > 0}
}

func (g generator) listener(id string) object {
	return object{"name": id, "protocol": "http", "port": 8100 + g.IntN(2), "hostname": g.oneOf("", "h1.test", "*.test")}
}

func (g generator) configuration() []change {
	all := []change{put("listeners", "l0", g.listener("l0"))}
	for i := range 6 {
		all = append(all, put("services", fmt.Sprint("s", i), g.service()))
	}
	for i := range g.routes {
		id := fmt.Sprint("r", i)
		all = append(all, put("routes", id, g.route(id)))
	}
	return all
}

func (g generator) change() change {
	id := g.id("r", g.routes)
	switch g.IntN(16) {
	case 0:
		id = g.id("l", 2)
		return put("listeners", id, g.listener(id))
	case 1, 2:
		return put("services", g.id("s", 6), g.service())
	case 3:
		return put("plugins", g.id("p", 5), object{"name": "any", "route": ref(id), "enabled": false})
	case 4, 5, 6:
		return change{Kind: "routes", ID: id}
	case 7, 8:
		g.last[id][g.oneOf("priority", "regex_priority", "created_at")] = g.IntN(9)
		return put("routes", id, g.last[id])
	case 9:
		delete(g.last[id], "filters")
		return put("routes", id, g.last[id])
	}
	return put("routes", id, g.route(id))
}

package admin_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestReportsFollowTheChain(t *testing.T) {
	const (
		lambda    = `{"name":"aws-lambda","config":{"aws_key":"k","aws_secret":"s","aws_region":"eu-west-1","function_name":"f"}`
		key       = `{"name":"key-auth"}`
		addresses = `{"name":"ip-restriction","config":{"deny":["10.0.0.1"]}`
		limit     = `{"name":"rate-limiting","config":{"minute":1}}`
		required  = "required key-auth:route"
		skipped   = "optional key-auth:route:ordering"
	)
	before := func(name string) string { return `,"ordering":{"before":{"access":["` + name + `"]}}}` }
	ending := func(status int) string {
		return fmt.Sprintf(`{"name":"request-termination","config":{"status_code":%d}`, status)
	}

	g := newTenants(t, nil)
	g.wantStatus(201, g.root, `POST /consumers {"username":"ann"}`)
	for i, c := range []struct {
		plugins               []string
		chain, authentication string
	}{
		{[]string{lambda + "}", key, limit, ending(403) + "}"}, "key-auth request-termination rate-limiting aws-lambda", required},
		{[]string{lambda + "}", key, ending(503) + `,"tags":["sluice-placeholder"]}`}, "key-auth aws-lambda request-termination", required},
		{[]string{lambda + "}", key, `{"name":"prometheus"}`}, "key-auth prometheus aws-lambda", required},
		{[]string{lambda + before("key-auth"), key}, "aws-lambda key-auth", skipped},
		{[]string{lambda + before("cors"), key, `{"name":"cors"}`}, "aws-lambda cors key-auth", skipped},
		{[]string{lambda + before("rate-limiting"), key, limit}, "key-auth aws-lambda rate-limiting", required},
		{[]string{ending(200) + before("*"), key}, "request-termination key-auth", skipped},
		{[]string{ending(403) + before("*"), key}, "request-termination key-auth", required},
		{[]string{addresses + "}", key}, "ip-restriction key-auth", required},
		{[]string{addresses + "}", key, addresses + `,"consumer":{"username":"ann"}}`}, "key-auth ip-restriction+1", required},
		{[]string{ending(403) + `,"consumer":{"username":"ann"}}`, key, limit}, "key-auth request-termination+1 rate-limiting", required},
	} {
		route := fmt.Sprint("r", i)
		g.wantStatus(201, g.root, fmt.Sprintf(`POST /routes {"name":%q,"paths":["/%[1]s"]}`, route))
		for _, p := range c.plugins {
			g.wantStatus(201, g.root, "POST /routes/"+route+"/plugins "+p)
		}

		var chains struct {
			Data []struct {
				Plugins []struct {
					Name            string
					ConsumerConfigs int `json:"consumer_configs"`
				}
			}
		}
		g.wantStatus(200, g.root, "GET /routes/"+route+"/plugin-chain").decode(&chains)
		var names []string
		for _, p := range chains.Data[0].Plugins {
			names = append(names, strings.TrimSuffix(fmt.Sprint(p.Name, "+", p.ConsumerConfigs), "+0"))
		}
		if got := strings.Join(names, " "); got != c.chain {
			t.Errorf("%v: got the chain %q, want %q", c.plugins, got, c.chain)
		}

		state, _, _ := strings.Cut(c.authentication, " ")
		for _, filter := range []string{"", "&authentication=" + state} {
			if got := g.authenticationOf(g.root, "/routes?expand=authentication"+filter)[route]; got != c.authentication {
				t.Errorf("%v%s: got the authentication %q, want %q", c.plugins, filter, got, c.authentication)
			}
		}
	}
}

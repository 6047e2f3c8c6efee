package canary_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/acl"
	"github.com/sluice-gateway/sluice/shared/plugins/canary"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const testerID = "00000000-0000-4000-8000-0000000000aa"

// canaryRequests sends 1,000 requests and returns the indexes of those that reach the canary.
func canaryRequests(t *testing.T, config string, prepare func(x *pdk.Exchange, i int)) map[int]bool {
	t.Helper()
	view := pdktest.NewView(pdktest.NewEntity(t, acl.Groups, schema.Object{"group": "beta", "consumer": schema.Object{"id": testerID}}))
	p := pdktest.Build(t, pdktest.Options{Plugin: canary.Plugin, Config: `{"upstream_host":"new",` + config + `}`, View: view})
	moved := map[int]bool{}
	for i := range 1000 {
		x := p.NewExchange(pdktest.Request{Client: fmt.Sprintf("10.0.%d.%d", i/256, i%256)})
		if prepare != nil {
			prepare(x, i)
		}
		if err := p.Phases.Access(x); err != nil {
			t.Fatal(err)
		}
		if x.Upstream.Host == "new" {
			moved[i] = true
		}
	}
	return moved
}

func header(value string) func(*pdk.Exchange, int) {
	return func(x *pdk.Exchange, _ int) { x.Request.Header.Set("X-A", value) }
}

func asTester(x *pdk.Exchange, _ int) { x.Consumer = &entity.Consumer{ID: testerID} }

func TestTrafficSplit(t *testing.T) {
	at := func(when time.Time) func(*pdk.Exchange, int) { return func(x *pdk.Exchange, _ int) { x.Start = when } }
	const rollout = `"hash":"none","start":1000,"duration":100,"steps":10`

	for _, test := range []struct {
		config          string
		prepare         func(*pdk.Exchange, int)
		want, tolerance int
	}{
		{`"percentage":0`, nil, 0, 0},
		{`"percentage":100`, nil, 1000, 0},
		{`"percentage":29,"steps":100,"hash":"none"`, nil, 290, 0},
		{`"percentage":30,"hash":"ip"`, asTester, 300, 40},
		{`"percentage":30,"hash":"header","hash_header":"x-a"`, nil, 300, 40},
		{rollout, at(time.Unix(900, 0)), 0, 0},
		{rollout, at(time.Unix(1039, 0)), 300, 0},
		{rollout, at(time.Unix(1100, 0)), 1000, 0},
		{`"hash":"none"`, at(time.Now().Add(30 * time.Minute)), 500, 20},
		{`"hash":"none","start":null`, at(time.Now().Add(30 * time.Minute)), 500, 20},
		{`"percentage":0,"canary_by_header_name":"x-a"`, header("always"), 1000, 0},
		{`"percentage":100,"canary_by_header_name":"x-a"`, header("never"), 0, 0},
		{`"hash":"allow","groups":["beta"]`, asTester, 1000, 0},
		{`"hash":"allow","groups":["beta"]`, func(x *pdk.Exchange, _ int) { x.Groups = []string{"beta"} }, 1000, 0},
		{`"hash":"allow","groups":["beta"]`, nil, 0, 0},
		{`"hash":"deny","groups":["beta"]`, asTester, 0, 0},
		{`"hash":"deny","groups":["other"]`, asTester, 1000, 0},
	} {
		if got := len(canaryRequests(t, test.config, test.prepare)); got < test.want-test.tolerance || got > test.want+test.tolerance {
			t.Errorf("%s: got %d of 1000, want %d", test.config, got, test.want)
		}
	}
}

func TestAssignmentIsSticky(t *testing.T) {
	for config, prepare := range map[string]func(*pdk.Exchange, int){`"hash":"consumer"`: asTester, `"hash":"header","hash_header":"x-a"`: header("u")} {
		if got := len(canaryRequests(t, `"percentage":50,`+config, prepare)); got%1000 != 0 {
			t.Errorf("%s: one client was split %d to %d", config, got, 1000-got)
		}
	}
	later := canaryRequests(t, `"percentage":40`, nil)
	for i := range canaryRequests(t, `"percentage":20`, nil) {
		if !later[i] {
			t.Fatalf("client %d left the canary as the percentage rose", i)
		}
	}
}

func TestCanaryUpstreamAddress(t *testing.T) {
	p := pdktest.Build(t, pdktest.Options{Plugin: canary.Plugin, Config: `{"percentage":100,"upstream_port":81,"upstream_uri":"/v 2"}`})
	if r := p.Do(pdktest.Request{Path: "/old?a=1"}); r.Upstream.URL != "/v%202?a=1" || r.Exchange.Upstream.Port != 81 {
		t.Errorf("got %+v", r.Exchange.Upstream)
	}
	for config, want := range map[string]string{
		`{}`: "upstream_host", `{"upstream_port":1,"hash":"header"}`: "hash_header",
		`{"upstream_port":1,"upstream_fallback":true}`: "upstream_host", `{"upstream_uri":"/?a"}`: "upstream_uri",
	} {
		if _, err := pdktest.TryBuild(t, pdktest.Options{Plugin: canary.Plugin, Config: config}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", config, err, want)
		}
	}
}

func TestRolloutRestart(t *testing.T) {
	plugins := entity.NewKinds(entity.Options{Plugins: func(string) (*schema.Schema, bool) { return canary.Plugin.Schema, true }}).ByKind("plugins").Schema
	write := func(op schema.Op, config string, stored schema.Object) schema.Object {
		in, err := schema.DecodeObject([]byte(`{"name":"canary","created_at":5,"config":{"upstream_port":1` + config + `}}`))
		if err == nil {
			in, err = plugins.Process(in, op, stored)
		}
		if err != nil {
			t.Fatal(err)
		}
		return in
	}

	running, fixed := write(schema.Insert, `,"start":1000`, nil), write(schema.Insert, `,"percentage":10`, nil)
	if start := schema.Get(fixed, "config.start"); start != nil {
		t.Errorf("a fixed share has the start %v, which decK would report as a difference", start)
	}

	for i, test := range []struct {
		op       schema.Op
		config   string
		stored   schema.Object
		restarts bool
	}{
		{schema.Upsert, ``, running, false},
		{schema.Upsert, `,"start":null`, running, false},
		{schema.Declare, `,"start":null`, running, false},
		{schema.Update, `,"duration":10`, running, false},
		{schema.Update, `,"start":null`, running, true},
		{schema.Update, `,"percentage":null`, fixed, true},
		{schema.Declare, ``, fixed, true},
		{schema.DeclareStored, ``, nil, true},
	} {
		before := time.Now().Unix()
		if start, _ := schema.Get(write(test.op, test.config, test.stored), "config.start").(int64); test.restarts && start < before ||
			!test.restarts && start != 1000 {
			t.Errorf("case %d: the start is %d, want a restart: %v", i, start, test.restarts)
		}
	}
}

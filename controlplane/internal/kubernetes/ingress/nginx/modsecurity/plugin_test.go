package modsecurity_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/ingress/nginx/modsecurity"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// statuses returns the plugin's response to a GET with each query.
func statuses(t *testing.T, f *modsecurity.Firewall, queries ...string) (list []int) {
	t.Helper()
	config, err := json.Marshal(f.Config)
	if err != nil {
		t.Fatal(err)
	}

	p := pdktest.Build(t, pdktest.Options{Plugin: plugins.Bundled().ByName("firewall"), Config: string(config)})
	for _, query := range queries {
		response := p.Do(pdktest.Request{Path: "/?" + query, Header: [][2]string{{"Accept", "*/*"}, {"User-Agent", "test"}}})
		list = append(list, response.Status)
	}
	return list
}

// checkOmissions compares the start of the only omission, with its source, or expects none.
func checkOmissions(t *testing.T, f *modsecurity.Firewall, want string) {
	t.Helper()
	var got string
	for _, o := range f.Omissions {
		got += o.Source + " " + o.What
	}
	if !strings.HasPrefix(got, want) || len(f.Omissions) != min(len(want), 1) {
		t.Errorf("omissions = %q, want %q", got, want)
	}
}

// The statuses are those of ModSecurity 3.0.9, except where a case says otherwise.
func TestDefaultStatus(t *testing.T) {
	testkit.Integration(t)

	const (
		crs = modsecurity.CoreRules
		own = on + `SecRule ARGS:a "@streq deny" "id:1,phase:2,deny"
			SecRule ARGS:a "@streq block" "id:2,phase:2,block"
			SecRule ARGS:a "@streq own" "id:3,phase:2,deny,status:418"
			SecRule ARGS:a "@streq early" "id:4,phase:1,deny"
		`
		replaced = "0 deny of SecDefaultAction"
	)
	queries := []string{"a=ok", "a=deny", "a=block", "a=own", "a=early", "id=1%27%20or%20%271%27=%271"}
	defaults := func(actions string) string {
		return fmt.Sprintf("SecDefaultAction phase:1,log,%s\nSecDefaultAction phase:2,log,%[1]s\n", actions)
	}
	deny := defaults("deny,status:423")
	pass := defaults("pass,status:423")

	for name, c := range map[string]struct {
		blocks  []string
		want    []int
		omitted string
	}{
		"own rules":       {[]string{own + deny}, []int{200, 423, 423, 418, 423, 200}, ""},
		"deny, then CRS":  {[]string{own + deny, crs}, []int{200, 423, 200, 418, 423, 423}, replaced},
		"pass, then CRS":  {[]string{own + pass, crs}, []int{200, 423, 200, 418, 423, 423}, ""},
		"CRS, then pass":  {[]string{own, crs, pass}, []int{200, 423, 200, 418, 423, 423}, ""},
		"one phase":       {[]string{own + "SecDefaultAction phase:2,deny,status:423", crs}, []int{200, 423, 200, 418, 403, 423}, replaced},
		"later status":    {[]string{own + deny, defaults("deny,status:424")}, []int{200, 424, 424, 418, 424, 200}, ""},
		"later pass":      {[]string{own + deny, defaults("pass")}, []int{200, 423, 200, 418, 423, 200}, replaced},
		"updated verdict": {[]string{own + pass + "SecRuleUpdateActionById 949110 deny,status:406", crs}, []int{200, 423, 200, 418, 423, 406}, ""},
		// For block, ModSecurity responds with 403 here: the earlier pass resets the status.
		"CRS, then deny": {[]string{own, crs, deny}, []int{200, 423, 423, 418, 423, 423}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := mustTranslate(t, c.blocks...)
			if diff := cmp.Diff(c.want, statuses(t, f, queries...)); diff != "" {
				t.Errorf("statuses for %q (-want +got):\n%s", queries, diff)
			}
			checkOmissions(t, f, c.omitted)
		})
	}
}

package entity_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func checkInsert(t *testing.T, s *schema.Schema, body, want string) {
	t.Helper()
	in, err := schema.DecodeObject([]byte(strings.ReplaceAll(body, "ID", parentID)))
	if err != nil {
		t.Fatal(err)
	}
	_, err = s.Process(in, schema.Insert, nil)
	if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
		t.Errorf("%s: got error %v, want %q", body, err, want)
	}
}

func TestListenerValidation(t *testing.T) {
	for fields, want := range map[string]string{
		`"hostname":"*.example.com"`:                                        "",
		`"hostname":"example.*"`:                                            "hostname: expected",
		`"hostname":"Example.com"`:                                          "hostname: expected",
		`"hostname":"example.com:80"`:                                       "hostname: expected",
		`"protocol":"tcp","proxy_protocol":true`:                            "",
		`"protocol":"tcp","hostname":"example.com"`:                         "hostname: cannot",
		`"protocol":"udp","proxy_protocol":true`:                            "proxy_protocol: cannot",
		`"protocol":"https"`:                                                "certificates: required",
		`"protocol":"https","certificates":["ID"]`:                          "",
		`"certificates":["ID"]`:                                             "certificates: can only",
		`"protocol":"tls_passthrough","verify_client":"optional_no_ca"`:     "verify_client: can only",
		`"protocol":"tls","certificates":["ID"],"verify_client":"required"`: "ca_certificates: required",
		`"protocol":"tls","certificates":["ID"],"ca_certificates":["ID"]`:   "ca_certificates: cannot",
	} {
		checkInsert(t, entity.Listeners.Schema, `{"name":"a.b","port":80,`+fields+`}`, want)
	}
}

func TestExpressionsInOtherFlavors(t *testing.T) {
	for _, flavor := range []entity.Flavor{entity.Traditional, entity.TraditionalCompatible} {
		for body, want := range map[string]string{
			`{"expression":"http.path == \"/\""}`:                                "expression: unknown field",
			`{"paths":["/"],"priority":0}`:                                       "priority: unknown field",
			`{"paths":["/"],"expression":null}`:                                  "expression: unknown field",
			`{"expression":"http.path == \"/\"","priority":2,"listeners":["a"]}`: "",
			`{"expression":"http.path == \"/\"","tie_break":"a"}`:                "",
			`{"expression":"http.path == \"/\"","tie_break":"a","paths":["/"]}`:  "cannot set 'expression'",
			`{"paths":["/"],"fallback":true}`:                                    "fallback: can only",
			`{"listeners":["a"]}`:                                                "must set one of",
			`{"paths":["/"],"listeners":[]}`:                                     "listeners: length",
		} {
			checkInsert(t, entity.Routes(flavor, nil).Schema, body, want)
		}
	}
}

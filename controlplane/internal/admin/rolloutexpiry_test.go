package admin_test

import (
	"fmt"
	"testing"
)

func TestStagedKeyKeepsItsFirstExpiry(t *testing.T) {
	const document = `{"_format_version":"3.0","consumers":[{"username":"c","keyauth_credentials":[{"key":"k","ttl":%d}]}]}`
	g := newTenants(t, nil)
	request := fmt.Sprintf(`POST /rollouts {"stages":[{"percent":50}],"config":`+document+`}`, 1000)
	r := "/rollouts/" + g.wantStatus(201, g.root, request).id()
	g.wantStatus(200, g.root, "POST "+r+"/promote?full=true").wantBody(`"state":"completed"`)

	g.wantStatus(204, g.root, "DELETE /key-auths/k")
	g.wantStatus(201, g.root, fmt.Sprintf("POST /config "+document, 5000))
	var key struct{ TTL int }
	g.wantStatus(200, g.root, "GET /key-auths/k").decode(&key)
	if key.TTL == 0 || key.TTL > 1000 {
		t.Errorf("ttl = %d, want what is left of 1000", key.TTL)
	}
}

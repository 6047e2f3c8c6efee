package oauth2

import (
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/logincache"
)

func TestHashedSecretIsVerifiedOnce(t *testing.T) {
	p := &plugin{hashes: logincache.SharedHashes(pdktest.NewNode(t))}
	client := &Credential{ID: "app", HashSecret: true, ClientSecret: pbkdf2Hash("old")}
	expect := func(secret string, want bool) {
		if got, err := p.checkSecret(client, secret); got != want || err != nil {
			t.Errorf("checkSecret(%q) = %t, %v, want %t", secret, got, err, want)
		}
	}

	expect("old", true)
	expect("new", false)
	if n := testing.AllocsPerRun(10, func() { expect("old", true) }); n != 0 {
		t.Errorf("a repeated check takes %v allocations, want 0 and so no hash", n)
	}

	client.ClientSecret = pbkdf2Hash("new")
	expect("old", false)
	expect("new", true)
}

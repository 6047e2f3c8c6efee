package plugins_test

import (
	"encoding/pem"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/jwt"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Go 1.27 parses these keys, but a node that was built with Go 1.26 could not load them.
func TestMLDSAKeysAreRefused(t *testing.T) {
	const mldsa44 = "\x30\x0b\x06\x09\x60\x86\x48\x01\x65\x03\x04\x03\x11"
	zeroKey := func(kind, derHeader string, size int) string {
		der := append([]byte(derHeader), make([]byte, size)...)
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	private := zeroKey("PRIVATE KEY", "\x30\x34\x02\x01\x00"+mldsa44+"\x04\x22\x80\x20", 32)
	public := zeroKey("PUBLIC KEY", "\x30\x82\x05\x32"+mldsa44+"\x03\x82\x05\x21\x00", 1312)
	consumer := schema.Object{"id": "00000000-0000-4000-8000-0000000000b0"}
	for want, c := range map[string]struct {
		def *entity.Def
		in  schema.Object
	}{
		"pem: could not load private key": {entity.Keys, schema.Object{"kid": "a", "pem": schema.Object{"private_key": private}}},
		"pem: could not load public key":  {entity.Keys, schema.Object{"kid": "a", "pem": schema.Object{"public_key": public}}},
		"rsa_public_key: invalid key":     {jwt.Credentials, schema.Object{"consumer": consumer, "algorithm": "RS256", "rsa_public_key": public}},
	} {
		if _, err := c.def.Schema.Process(c.in, schema.Declare, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

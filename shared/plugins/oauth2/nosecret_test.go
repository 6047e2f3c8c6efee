package oauth2_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/oauth2"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestConfidentialClientWithoutSecret(t *testing.T) {
	for parameter, stored := range map[string]any{"": nil, "&client_secret={vault://env/x}": "{vault://env/x}"} {
		plane := pdktest.NewControlPlane(t, oauth2.Plugin,
			pdktest.NewEntity(t, entity.Consumers, schema.Object{"id": bobID, "username": "bob"}),
			pdktest.NewEntity(t, oauth2.Credentials, schema.Object{
				"name":          "app",
				"client_id":     "app",
				"client_secret": stored,
				"consumer":      schema.Object{"id": bobID},
			}),
		)
		if r, body := build(t, plane, "", "").post("/oauth2/token",
			"grant_type=client_credentials&client_id=app"+parameter); body["error"] != "invalid_client" {
			t.Errorf("secret %v: got %d %v, want invalid_client", stored, r.Status, body)
		}
	}
}

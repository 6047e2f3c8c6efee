package acme

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
)

func TestAStorageAsksForTheControlPlanesLogins(t *testing.T) {
	t.Parallel()
	server := startServer(t, func(http.ResponseWriter, *http.Request) { t.Error("the storage was called") })
	at := fmt.Sprintf(`"host":"127.0.0.1","port":%d`, server.Port)
	redis := func(cloud string) string {
		return `{"storage":"redis","storage_config":{"redis":{` + at + `,"cloud_authentication":{` + cloud + `}}}}`
	}

	for config, isRefused := range map[string]bool{
		`{"storage":"vault","storage_config":{"vault":{` + at + `,"auth_method":"kubernetes"}}}`: true,

		redis(`"auth_provider":"aws"`):                                                     true,
		redis(`"auth_provider":"aws","aws_access_key_id":"a"`):                             true,
		redis(`"auth_provider":"aws","aws_assume_role_arn":"r"`):                           true,
		redis(`"auth_provider":"gcp"`):                                                     true,
		redis(`"auth_provider":"aws","aws_access_key_id":"a","aws_secret_access_key":"s"`): false,
		redis(`"auth_provider":"gcp","gcp_service_account_json":"{}"`):                     false,
		redis(`"auth_provider":"azure"`):                                                   false,
		redis(``):                                                                          false,
	} {
		h := newFakeFleet(t, config)
		h.refusal = errors.New("not listed")
		j, err := newJob(t.Context(), h, false) // Redis connects at the first command
		if errors.Is(err, h.refusal) != isRefused || (err != nil) != isRefused {
			t.Errorf("%s: got %v, want refused = %t", config, err, isRefused)
		}
		if err == nil {
			j.close()
		}
	}
}

package auth_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
)

func TestForgedIdentityHeaders(t *testing.T) {
	const id = "00000000-0000-4000-8000-000000000001"
	consumer := &entity.Consumer{ID: id, Username: "jo"}
	for _, forged := range []string{
		"X-Consumer-ID", "X_Consumer_ID", "x-consumer_id", "X-Consumer-Custom-ID", "X_CONSUMER_CUSTOM_ID", "X_Consumer_Username", "X-Credential_Identifier",
		"X-Anonymous-Consumer", "X_Anonymous_Consumer", "X_Consumer_Groups", "X_Authenticated_Groups", "X_Authenticated_Scope", "X_Authenticated_Userid",
	} {
		for anonymous, last := range map[string]pdk.Field{"": {Name: auth.HeaderCredential, Value: "key"}, "jo": {Name: auth.HeaderAnonymous, Value: "true"}} {
			x := &pdk.Exchange{View: pdktest.NewView(pdktest.Entity{Def: entity.Consumers, Value: consumer})}
			pdktest.Fill(x, pdktest.Request{Header: [][2]string{{forged, "client"}, {"X_Consumer_Note", "client"}, {forged, "client"}}})
			x.Request.Header.Set(auth.HeaderCustomID, "of an earlier plugin")
			err := auth.Access(x, anonymous, func(x *pdk.Exchange) (auth.Failure, error) {
				if anonymous != "" {
					return auth.Failure{Status: 401}, nil
				}
				auth.Succeed(x, consumer, pdk.Credential{ID: "c", Key: "key"})
				return auth.Failure{}, nil
			})
			want := []pdk.Field{{Name: "X_Consumer_Note", Value: "client"}, {Name: auth.HeaderID, Value: id}, {Name: auth.HeaderUsername, Value: "jo"}, last}
			if diff := cmp.Diff(want, x.Request.Header.Fields()); err != nil || diff != "" {
				t.Errorf("%s with anonymous %q: %v\n%s", forged, anonymous, err, diff)
			}
		}
	}
}

func TestMatchesHeaderIgnoresTheKindOfPunctuation(t *testing.T) {
	for _, c := range "!#$%&'*+-.^_`|~" {
		if name := "remote" + string(c) + "USER"; !auth.MatchesHeader(name, "Remote-User") {
			t.Errorf("%s does not match Remote-User", name)
		}
	}
	for _, name := range []string{"Remote0User", "RemoteMUser", "RemoteUser"} {
		if auth.MatchesHeader(name, "Remote-User") {
			t.Errorf("%s matches Remote-User", name)
		}
	}
}

package pdk_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

func TestCallerLabel(t *testing.T) {
	ann := &entity.Consumer{ID: "1", Username: "ann", CustomID: "u-17"}
	stored := pdk.Credential{ID: "c", Key: "a-key", Token: "a-token", Secret: "a-password"}
	for name, c := range map[string]struct {
		consumer    *entity.Consumer
		credential  pdk.Credential
		label, want string
	}{
		"nobody":                     {},
		"consumer":                   {ann, stored, "", "ann"},
		"consumer without a name":    {&entity.Consumer{ID: "1"}, stored, "", "1"},
		"user of a consumer":         {ann, stored, "bob", "bob"},
		"label is the custom_id":     {ann, stored, "u-17", "ann"},
		"anonymous":                  {ann, pdk.Credential{}, "", ""},
		"user beside anonymous":      {ann, pdk.Credential{}, "bob", "bob"},
		"credential alone":           {nil, stored, "", "c"},
		"only a key":                 {nil, pdk.Credential{Key: "a-key"}, "", ""},
		"credential ID is the token": {nil, pdk.Credential{ID: "a-token", Token: "a-token"}, "", ""},
	} {
		x := new(pdk.Exchange)
		x.Authenticate(c.consumer, c.credential)
		identity := string(x.AppendCaller(nil))
		x.LabelCaller(c.label)
		if got := x.CallerLabel(); got != c.want {
			t.Errorf("%s: CallerLabel() = %q, want %q", name, got, c.want)
		}
		if string(x.AppendCaller(nil)) != identity {
			t.Errorf("%s: the label changed the identity", name)
		}

		caller := x.Caller().Clone()
		x.SetCaller(&pdk.Caller{})
		if got := x.CallerLabel(); got != "" {
			t.Errorf("%s: after SetCaller, CallerLabel() = %q, want none", name, got)
		}
		x.AdoptCaller(&caller)
		if got := x.CallerLabel(); got != c.want {
			t.Errorf("%s: after AdoptCaller, CallerLabel() = %q, want %q", name, got, c.want)
		}
	}
}

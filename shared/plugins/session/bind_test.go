package session_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/session"
)

func TestBind(t *testing.T) {
	changes := map[string]pdktest.Request{"ip": {Client: "192.0.2.1"}, "user-agent": {Header: [][2]string{{"User-Agent", "other"}}}, "scheme": {}}
	for _, storage := range []string{"cookie", "kong"} {
		for bound := range changes {
			b := open(t, newPlane(t), `,"storage":"`+storage+`","bind":["`+bound+`"]`)
			b.call(pdktest.Request{}, bob)
			for changed, r := range changes {
				r.At = b.at
				x := b.NewExchange(r)
				x.Request.Header.Add("Cookie", "session="+b.cookies["session"])
				if changed == "scheme" {
					x.Request.ForwardedProto = "https"
				}
				if err := b.Phases.Access(x); err != nil || (x.Consumer == nil) != (changed == bound) {
					t.Errorf("storage %s, bound to %s, changed %s: consumer %v, error %v", storage, bound, changed, x.Consumer, err)
				}
			}
		}
	}
}

func TestStoreMetadata(t *testing.T) {
	for config, want := range map[string][2]string{
		``:                       {},
		`,"store_metadata":true`: {"default", "bob"},
		`,"store_metadata":true,"hash_subject":true`: {"default", "gbY32PzSxtpjWeaWMROhFw3nleS3JbhNHgtM_Z7FjOk"},
	} {
		b := open(t, newPlane(t), `,"storage":"kong","response_headers":["id"]`+config)
		r, _ := b.call(pdktest.Request{}, bob)
		stored, _ := b.plane.ByKey(session.Sessions, "session_id", r.Get("Session-Id")).(*session.Stored)
		if stored == nil || [2]string{stored.Audience, stored.Subject} != want {
			t.Errorf("%s: stored %+v, want %q", config, stored, want)
		}
	}
}

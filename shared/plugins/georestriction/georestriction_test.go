package georestriction_test

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/georestriction"
)

// everyone puts all addresses into one country.
type everyone string

func (e everyone) Country(netip.Addr) (string, error) { return string(e), nil }

func TestListsAndHeader(t *testing.T) {
	for _, c := range []struct {
		config    string
		countries pdk.Countries
		status    int
		// header is what the upstream gets, and says a part of the reason and the body.
		header, says string
	}{
		{config: `{}`, countries: everyone("DE"), header: "DE"},
		{config: `{}`, countries: everyone("")},
		{config: `{}`},
		{config: `{"allow":["FR","de"]}`, countries: everyone("DE"), header: "DE"},
		{config: `{"allow":["FR"]}`, countries: everyone("DE"), status: 403, says: "not in allow: got 'DE' for 127.0.0.1, expected 'FR'"},
		{config: `{"allow":["FR"],"allow_unknown":true}`, countries: everyone("DE"), status: 403, says: "Country not allowed: DE"},
		{config: `{"allow":["FR"]}`, countries: everyone(""), status: 403, says: "127.0.0.1 is private or not in geoip_database"},
		{config: `{"allow":["FR"],"allow_unknown":true}`, countries: everyone("")},
		{config: `{"deny":["FR"]}`, countries: everyone("DE"), header: "DE"},
		{config: `{"deny":["FR"]}`, countries: everyone("")},
		{config: `{"allow":["DE"],"deny":["DE"]}`, countries: everyone("DE"), status: 403, says: "is in deny: got 'DE'"},
		{config: `{"deny":["de"],"status":451,"message":"Not here"}`, countries: everyone("DE"), status: 451, says: "Not here"},
		{config: `{"deny":["FR"]}`, status: 503, says: "geoip_database"},
		{config: `{"allow":["FR"],"allow_unknown":true}`, status: 503, says: "geoip_database"},
	} {
		t.Run(fmt.Sprint(c.config, c.countries), func(t *testing.T) {
			p := pdktest.Build(t, pdktest.Options{Plugin: georestriction.Plugin, Config: c.config})
			x := p.NewExchange(pdktest.Request{Header: [][2]string{{"x-country-code", "FR"}, {"X-Country-Code", "FR"}, {"X_Country_Code", "FR"}}})
			x.Countries = c.countries

			r := pdktest.Run(t, x, []*pdktest.Plugin{p}, func(*pdk.Exchange) pdktest.Response { return pdktest.Response{} })
			if said := x.Ending.Reason + r.Body; r.Status != cmp.Or(c.status, 200) || !strings.Contains(said, c.says) {
				t.Errorf("got %d %s, want %d %s", r.Status, said, cmp.Or(c.status, 200), c.says)
			}
			if r.Upstream.Get("X-Country-Code") != c.header || strings.Contains(fmt.Sprint(r.Upstream.Header), "FR") {
				t.Errorf("the upstream got %q, want only the country %q", r.Upstream.Header, c.header)
			}
		})
	}
}

func TestCodes(t *testing.T) {
	for code, want := range map[string]string{"UK": "use GB", "uk": "use GB", "EL": "use GR", "EU": "two letters", "DEU": "two letters", "ſe": "two letters"} {
		for _, field := range []string{"allow", "deny"} {
			_, err := pdktest.Config(georestriction.Plugin, fmt.Sprintf(`{%q:["DE",%q]}`, field, code))
			if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), field) {
				t.Errorf("%s in %s: got the error %v, want the field and %q", code, field, err, want)
			}
		}
	}

	accepted := 0
	for i := range 26 * 26 {
		if _, err := pdktest.Config(georestriction.Plugin, fmt.Sprintf(`{"deny":["%c%c"]}`, 'A'+i/26, 'A'+i%26)); err == nil {
			accepted++
		}
	}
	if accepted != 250 {
		t.Errorf("accepted %d codes, want the 249 of ISO and XK", accepted)
	}
}

package resolver_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/process/resolver"
	"github.com/sluice-gateway/sluice/shared/process/resolver/resolvertest"
)

func soaRecord(zone string, ttl, minimum int) string {
	return fmt.Sprintf("%s %d SOA ns.test. admin.test. 1 3600 600 86400 %d", zone, ttl, minimum)
}

func TestMissingNameIsCachedForTheNegativeTTL(t *testing.T) {
	const name = "web.service.consul"
	for label, c := range map[string]struct {
		zone          []string
		setting, want time.Duration
	}{
		"Consul's default":       {zone: []string{soaRecord("consul.", 0, 0)}, want: time.Second},
		"the minimum":            {zone: []string{soaRecord("consul.", 60, 3)}, want: 3 * time.Second},
		"the record's TTL":       {zone: []string{soaRecord("consul.", 4, 60)}, want: 4 * time.Second},
		"a day":                  {zone: []string{soaRecord("consul.", 86400, 86400)}, want: 5 * time.Second},
		"no SOA":                 {want: 2 * time.Second},
		"no record of that type": {zone: []string{soaRecord("consul.", 3, 3), name + ". 60 TXT x"}, want: 3 * time.Second},
		"a longer search domain": {zone: []string{soaRecord("consul.", 3, 3), soaRecord("corp.test.", 900, 900)}, want: 3 * time.Second},
		"a shorter one":          {zone: []string{soaRecord("consul.", 900, 900), soaRecord("corp.test.", 3, 3)}, want: 3 * time.Second},
		"a setting":              {zone: []string{soaRecord("consul.", 0, 0)}, setting: 30 * time.Second, want: 30 * time.Second},
	} {
		t.Run(label, func(t *testing.T) {
			s := resolvertest.New(t, c.zone...)
			r, clock := newResolver(t, resolver.Options{NotFoundTTL: c.setting}, "search corp.test", s)
			lookup(t, r, name)
			s.Say(t, name+". 0 A 10.0.0.1")

			clock.advance(c.want - time.Millisecond)
			if got := lookup(t, r, name); got != resolver.ErrNotFound.Error() {
				t.Errorf("before %v: got %s, want the cached failure", c.want, got)
			}
			clock.advance(time.Millisecond)
			if got := lookup(t, r, name); got != "10.0.0.1" {
				t.Errorf("after %v: got %s, want the address", c.want, got)
			}
		})
	}
}

package serviceprotection

import (
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
)

func TestServiceProtectionCountsPerService(t *testing.T) {
	p := pdktest.Build(t, pdktest.Options{Plugin: Plugin, Config: `{"limit":[1],"window_size":[60]}`})
	for i, c := range []struct {
		service *entity.Service
		client  string
		want    int
	}{
		{&entity.Service{ID: "a"}, "192.0.2.1", 200},
		{&entity.Service{ID: "a"}, "192.0.2.2", 429},
		{&entity.Service{ID: "b"}, "192.0.2.1", 200},
		{nil, "192.0.2.1", 200},
		{nil, "192.0.2.1", 200},
	} {
		x := p.NewExchange(pdktest.Request{Client: c.client})
		x.Service = c.service
		r := pdktest.Run(t, x, []*pdktest.Plugin{p}, func(*pdk.Exchange) pdktest.Response { return pdktest.Response{} })
		if got := r.Status; got != c.want {
			t.Errorf("request %d: got %d, want %d", i, got, c.want)
		}
	}
}

func TestOverloadStillAdmitsTheLimit(t *testing.T) {
	for _, more := range []string{"", `,"disable_penalty":false`} {
		p := pdktest.Build(t, pdktest.Options{Plugin: Plugin, Config: `{"limit":[10],"window_size":[2]` + more + `}`})
		admitted := 0
		for i := range 160 { // 8 a second, for 10 windows
			x := p.NewExchange(pdktest.Request{At: pdktest.Start.Add(time.Duration(i) * time.Second / 8)})
			x.Service = &entity.Service{ID: "a"}
			if pdktest.Run(t, x, []*pdktest.Plugin{p}, func(*pdk.Exchange) pdktest.Response { return pdktest.Response{} }).Called {
				admitted++
			}
		}
		if admitted < 85 || admitted > 110 {
			t.Errorf("config %q: admitted %d requests, want about 100", more, admitted)
		}
	}
}

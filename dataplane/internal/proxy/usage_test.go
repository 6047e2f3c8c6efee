package proxy_test

import (
	"context"
	"net/http"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/dataplane/internal/metering/usage"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestUsageCountsARequestWithItsSubrequestOnce(t *testing.T) {
	t.Parallel()
	meter := usage.NewMeter()
	g := newGateway(t, func(o *proxy.Options) { o.Usage = meter }, callerPlugin())
	g.serve(
		g.put("services", 1, `"url":%q`, testServer(t, func(http.ResponseWriter, *http.Request) {})),
		g.put("routes", 1, `"paths":["/inner"],"service":1`), g.put("routes", 2, `"paths":["/outer"],"service":1`),
		g.put("consumers", 1, `"username":"a"`), g.put("keyauth_credentials", 1, `"key":"k","consumer":{"id":%q}`, numberedID(1)),
		g.put("plugins", 1, `"name":"key-auth"`), g.put("plugins", 2, `"name":"caller","route":2,"config":{"url":"/inner"}`),
	)
	g.get("/outer", "apikey: k", "Call-apikey: k")
	testkit.WaitFor(t, "the end of both requests", func() bool { return g.proxy.Counts.Active.Load() == 0 })
	stopped, stop := context.WithCancel(t.Context())
	stop()
	var got []uint64
	send := func(_ context.Context, b *usage.Batch) error {
		got = b.Requests
		return nil
	}
	outbox := usage.OpenOutbox(meter, t.TempDir(), hclog.NewNullLogger())
	outbox.Run(stopped, send)
	if err := outbox.Flush(t.Context(), send); err != nil {
		t.Fatal(err)
	}
	if len(got) != 6 || [6]uint64(got) != [6]uint64{1: 1} {
		t.Errorf("counts = %v, want one 2xx", got)
	}
}

package e2e

import (
	"net/http"
	"testing"
	"time"

	"github.com/kong/go-kong/kong"
)

// TestGoKong exercises the Admin API with go-kong, Kong's Go client.
func TestGoKong(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	client, err := kong.NewClient(&c.base, &http.Client{Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}

	ctx := t.Context()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	text := func(s *string) string {
		if s == nil {
			return "<nil>"
		}
		return *s
	}

	root, err := client.Root(ctx)
	check(err)
	version, err := kong.ParseSemanticVersion(kong.VersionFromInfo(root))
	check(err)
	if version.String() != "3.9.3" || version.IsKongGatewayEnterprise() {
		t.Errorf("the client takes it for %s", version)
	}
	_, err = client.Status(ctx)
	check(err)

	service, err := client.Services.Create(ctx, &kong.Service{Name: new("one"), URL: new("https://h:8443/p"), Tags: kong.StringSlice("t", "u")})
	check(err)
	if text(service.Host) != "h" || *service.Port != 8443 || text(service.Path) != "/p" {
		t.Errorf("made %+v", service)
	}

	_, err = client.Services.Create(ctx, &kong.Service{Name: new("one"), Host: new("h")})
	if kongErr, ok := err.(*kong.APIError); !ok || kongErr.Code() != http.StatusConflict { //nolint:errorlint // the error is never wrapped
		t.Errorf("a second one: %v", err)
	}

	service.Retries = new(2)
	service, err = client.Services.Update(ctx, service)
	check(err)

	for _, name := range []string{"a", "b", "c"} {
		_, err := client.Routes.CreateInService(ctx, service.ID, &kong.Route{Name: &name, Paths: kong.StringSlice("/" + name)})
		check(err)
	}

	page, next, err := client.Routes.ListForService(ctx, service.ID, &kong.ListOpt{Size: 2})
	check(err)
	if len(page) != 2 || next == nil {
		t.Fatalf("a page has %d routes, and then %v", len(page), next)
	}
	page, next, err = client.Routes.ListForService(ctx, service.ID, next)
	check(err)
	if len(page) != 1 || next != nil {
		t.Errorf("the second page has %d routes, and then %v", len(page), next)
	}

	both, err := client.Services.ListAll(ctx)
	check(err)
	tagged, _, err := client.Services.List(ctx, &kong.ListOpt{Tags: kong.StringSlice("t", "u"), MatchAllTags: true})
	check(err)
	if len(both) != 1 || len(tagged) != 1 {
		t.Errorf("%d services, %d with both tags", len(both), len(tagged))
	}

	if ok, _, err := client.Plugins.Validate(ctx, &kong.Plugin{Name: new("key-auth")}); err != nil || !ok {
		t.Errorf("a good plugin: %v, %v", ok, err)
	}
	if ok, why, err := client.Plugins.Validate(ctx, &kong.Plugin{Name: new("key-auth"), Config: kong.Configuration{"garbage": true}}); err != nil ||
		ok || why != "schema violation (config.garbage: unknown field)" {
		t.Errorf("a bad plugin: %v, %q, %v", ok, why, err)
	}

	filled := &kong.Plugin{Name: new("rate-limiting"), Config: kong.Configuration{"minute": 5}}
	schema, err := client.Plugins.GetFullSchema(ctx, filled.Name)
	check(err)
	check(kong.FillPluginsDefaults(filled, schema))
	plugin, err := client.Plugins.CreateForService(ctx, service.ID, filled)
	check(err)
	if plugin.Config["fault_tolerant"] != true || *plugin.Service.ID != *service.ID {
		t.Errorf("made %+v", plugin)
	}

	consumer, err := client.Consumers.Create(ctx, &kong.Consumer{Username: new("luka"), CustomID: new("17")})
	check(err)
	found, err := client.Consumers.GetByCustomID(ctx, new("17"))
	check(err)
	if *found.ID != *consumer.ID {
		t.Errorf("found %+v", found)
	}

	key, err := client.KeyAuths.Create(ctx, consumer.ID, &kong.KeyAuth{})
	check(err)
	if len(text(key.Key)) != 32 {
		t.Errorf("the key that was made up is %q", text(key.Key))
	}

	_, err = client.ACLs.Create(ctx, consumer.ID, &kong.ACLGroup{Group: new("g")})
	check(err)
	if _, err := client.KeyAuths.Get(ctx, consumer.ID, new("nope")); !kong.IsNotFoundErr(err) {
		t.Errorf("a key that is not there: %v", err)
	}

	upstream, err := client.Upstreams.Create(ctx, &kong.Upstream{Name: new("up")})
	check(err)
	target, err := client.Targets.Create(ctx, upstream.ID, &kong.Target{Target: new("127.0.0.1:1")})
	check(err)

	// go-kong sets target health with POST, which Kong has rejected with 405 since 3.0, so use PUT
	// directly.
	c.must("PUT", "/upstreams/up/targets/"+*target.Target+"/unhealthy", nil, 204)
	c.must("PUT", "/upstreams/up/targets/"+*target.Target+"/healthy", nil, 204)
	eventually(t, waitTimeout, func() error {
		seen, err := client.UpstreamNodeHealth.ListAll(ctx, upstream.ID)
		if err == nil && (len(seen) != 1 || text(seen[0].Health) == "") {
			t.Fatalf("health: %+v", seen)
		}
		return err
	})

	tags, err := client.Tags.Exists(ctx)
	check(err)
	if !tags {
		t.Error("the client finds no tags")
	}

	check(client.Consumers.Delete(ctx, consumer.Username))
	check(client.Consumers.Delete(ctx, consumer.Username)) // deleting a missing entity succeeds
	if err := client.Services.Delete(ctx, service.ID); err == nil {
		t.Error("a service with routes was deleted")
	}
}

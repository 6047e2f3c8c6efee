package redis

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/protocols/redis/redistest"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/schema/schematest"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// connect returns a client for a schema.RedisEnterprise record.
func connect(t *testing.T, roots *x509.CertPool, record string) *Client {
	t.Helper()
	o, err := schema.DecodeObject([]byte(record))
	if err != nil {
		t.Fatal(err)
	}
	s := &schema.Schema{Name: "test", Fields: []schema.Field{schema.RedisEnterprise()}}
	if o, err = s.Process(schema.Object{"redis": o}, schema.Insert, nil); err != nil {
		t.Fatal(err)
	}
	var config Config
	if err := schema.Into(o["redis"].(schema.Object), &config); err != nil {
		t.Fatal(err)
	}
	c := New(&config, roots)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func setKey(c *Client, key string) error {
	ctx, stop := c.Context()
	defer stop()
	return c.Incr(ctx, key).Err()
}

func awaitSetKey(t *testing.T, c *Client, key string) {
	t.Helper()
	testkit.Eventually(t, func() error { return setKey(c, key) })
}

func TestConfigDecodesBothRecords(t *testing.T) {
	for _, f := range []schema.Field{schema.Redis(), schema.RedisEnterprise()} {
		schematest.Agrees(t, &schema.Schema{Name: "redis", Fields: f.Fields}, Config{})
	}
}

func TestTLSVerifiesEachServerByItsOwnName(t *testing.T) {
	testkit.Integration(t)
	for _, test := range []struct {
		master, more string
		ok           bool
	}{
		{"127.0.0.1", "", true},
		{"localhost", "", true}, // the Sentinel's name
		{"other.test", "", false},
		{"localhost", `,"server_name":"redis.test"`, false},
		{"other.test", `,"ssl_verify":false`, true},
		{"redis.test", `,"server_name":"redis.test"`, true},
		{"127.0.0.1", `,"server_name":"redis.test"`, false},
	} {
		roots := x509.NewCertPool()
		sentinel := redistest.StartTLSSentinel(t, roots, "localhost", redistest.StartTLS(t, roots, test.master))
		c := connect(t, roots, fmt.Sprintf(`{"sentinel_addresses":["localhost:%d"],"sentinel_master":"main","password":"secret","ssl":true%s}`,
			sentinel.Port, test.more))
		err := setKey(c, "k")
		if _, wrongName := errors.AsType[x509.HostnameError](err); test.ok && err != nil || !test.ok && !wrongName {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

func TestClusterNodeNames(t *testing.T) {
	d := dialer{Config: &Config{ClusterNodes: []ClusterNode{{IP: "seed.test"}}}}
	for address, want := range map[string][2]string{"b.test:1": {"b.test", ""}, "127.0.0.2:1": {"127.0.0.2", "seed.test"}} {
		if name, fallback := d.serverNames(address); [2]string{name, fallback} != want {
			t.Errorf("%s: got %q and %q, want %q", address, name, fallback, want)
		}
	}
}

func TestClusterFailover(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	for name, fail := range map[string]func(*redistest.Server){"killed": (*redistest.Server).Stop, "hung": (*redistest.Server).Freeze} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			masters := redistest.StartCluster(t)
			replica := masters[0].AddReplica(masters)
			for _, s := range append(masters, replica) {
				s.Must("CONFIG", "SET", "cluster-require-full-coverage", "no")
			}
			c := connect(t, nil, redistest.ClusterConfig(masters))
			const lost, healthy = "b", "a" // keys in the Cluster hash slots 3300 and 15495, which are on different masters
			awaitSetKey(t, c, lost)
			fail(masters[0])
			if setKey(c, lost) == nil {
				t.Fatal("the key is not on the failed master")
			}
			if err := setKey(c, healthy); err != nil {
				t.Errorf("a healthy shard: %v", err)
			}
			promoted := awaitPromotion(t, replica)
			awaitSetKey(t, c, lost)
			t.Log("recovered after", time.Since(promoted))
			awaitHealth(t, c, true) // although the old master is still down
		})
	}
}

func TestSentinelHangsWithTheMaster(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	w := redistest.StartSentinelGroup(t)
	c := connect(t, nil, w.Config())
	awaitSetKey(t, c, "k")
	var subscribed int
	testkit.WaitFor(t, "the client to subscribe to a Sentinel", func() bool {
		subscribed = slices.IndexFunc(w.Sentinels, func(s *redistest.Server) bool { return strings.Contains(s.Must("CLIENT", "LIST"), "flags=P") })
		return subscribed >= 0
	})
	w.Sentinels[subscribed].Freeze()
	w.Master.Freeze()
	_ = setKey(c, "k")
	promoted := awaitPromotion(t, w.Replica)
	awaitSetKey(t, c, "k")
	t.Log("recovered after", time.Since(promoted))
}

func TestBacklog(t *testing.T) {
	testkit.Integration(t)
	s := redistest.Start(t)
	c := connect(t, nil, fmt.Sprintf(`{"port":%d,"password":"secret","database":2,"keepalive_pool_size":1,"keepalive_backlog":1}`, s.Port))
	awaitSetKey(t, c, "k")
	s.Freeze()
	errs := make(chan error, 3)
	for range 3 {
		go func() { errs <- setKey(c, "k") }()
	}
	if err := <-errs; !errors.Is(err, errBacklog) {
		t.Errorf("got %v, want %v", err, errBacklog)
	}
}

func TestCloudTokenIsThePassword(t *testing.T) {
	testkit.Integration(t)
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("assertion") == "" && (r.URL.Path != "/tenant/oauth2/v2.0/token" || r.FormValue("client_secret") != "s") {
			http.Error(w, "echoed secret", http.StatusUnauthorized)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(`{"access_token":"secret","expires_in":3600}`))
	}))
	defer issuer.Close()
	t.Setenv("AZURE_AUTHORITY_HOST", issuer.URL)

	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	account, _ := json.Marshal(map[string]string{
		"type": "service_account", "token_uri": issuer.URL,
		"private_key": string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})),
	})

	s := redistest.Start(t)
	const azure = `"azure","azure_client_id":"c","azure_tenant_id":"tenant","azure_client_secret":`
	for fields, want := range map[string]string{
		azure + `"s"`:     "<nil>",
		azure + `"wrong"`: "401 Unauthorized",
		fmt.Sprintf(`"gcp","gcp_service_account_json":%q`, account): "<nil>",
	} {
		err := setKey(connect(t, nil, fmt.Sprintf(`{"port":%d,"cloud_authentication":{"auth_provider":%s}}`, s.Port, fields)), "k")
		if !strings.HasSuffix(fmt.Sprint(err), want) {
			t.Errorf("%.90s: got %v, want %s", fields, err, want)
		}
	}
}

func TestElastiCacheToken(t *testing.T) {
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	c := Cloud{AWSCacheName: "Cache", AWSRegion: "eu-west-1", AWSServerless: true, AWSAccessKeyID: new("id"), AWSSecretAccessKey: new("key")}
	user, token, err := c.elastiCacheCredentials("app")(t.Context())
	host, query, _ := strings.Cut(token, "/?")
	q, _ := url.ParseQuery(query)
	if err != nil || user != "app" || host != "cache" || q.Get("User") != "app" || q.Get("ResourceType") != "ServerlessCache" ||
		!strings.HasSuffix(q.Get("X-Amz-Credential"), "/eu-west-1/elasticache/aws4_request") || len(q.Get("X-Amz-Signature")) != 64 {
		t.Errorf("got %q, %q, %v", user, token, err)
	}
}

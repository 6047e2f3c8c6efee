package awslambda_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/awslambda"
)

// startMetadataServer mocks the EC2 metadata service and the container credentials endpoint. The
// container endpoint requires an authorization token. If tokens is set, the EC2 service supports
// session tokens (IMDSv2).
func startMetadataServer(t *testing.T, tokens bool) string {
	t.Helper()
	m := http.NewServeMux()
	credentials := func(w http.ResponseWriter, id string) {
		_, _ = fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":"%[1]s","SecretAccessKey":"%[2]s","Token":"token-%[1]s","Expiration":"2999-01-01T00:00:00Z"}`,
			id, secrets[id])
	}

	m.HandleFunc("PUT /latest/api/token", func(w http.ResponseWriter, _ *http.Request) {
		if !tokens {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "300")
		_, _ = w.Write([]byte("session"))
	})

	const role = "/latest/meta-data/iam/security-credentials/"
	m.HandleFunc("GET "+role, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case tokens && r.Header.Get("X-Aws-Ec2-Metadata-Token") != "session":
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path == role:
			_, _ = w.Write([]byte("worker"))
		default:
			credentials(w, "EC2")
		}
	})

	m.HandleFunc("GET /box", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "box-token" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		credentials(w, "BOX")
	})

	s := httptest.NewServer(m)
	t.Cleanup(s.Close)
	return s.URL
}

func TestCredentials(t *testing.T) {
	dir := t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	keys := func(head, id string) string {
		return head + "\naws_access_key_id = " + id + "\naws_secret_access_key = " + secrets[id] + "\n"
	}

	server := newFakeAWS(t)
	box := []string{
		"AWS_CONTAINER_CREDENTIALS_FULL_URI", startMetadataServer(t, true) + "/box",
		"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", file("box", "box-token"),
	}
	web := []string{"AWS_WEB_IDENTITY_TOKEN_FILE", file("jwt", "jwt"), "AWS_ROLE_ARN", "arn:aws:iam::1:role/web", "AWS_ENDPOINT_URL_STS", server.URL}
	ec2 := func(tokens bool) []string {
		return []string{"AWS_EC2_METADATA_DISABLED", "false", "AWS_EC2_METADATA_SERVICE_ENDPOINT", startMetadataServer(t, tokens)}
	}
	role := `,"aws_assume_role_arn":"arn:aws:iam::1:role/own","aws_role_session_name":"me"`

	for _, test := range []struct {
		name, config string
		env          []string
		key, token   string
		err          string
	}{
		{name: "config", config: `,"aws_key":"OWN","aws_secret":"own-secret"`, env: box, key: "OWN"},
		{
			name:  "environment",
			env:   append([]string{"AWS_ACCESS_KEY_ID", "ENV", "AWS_SECRET_ACCESS_KEY", "env-secret", "AWS_SESSION_TOKEN", "t"}, box...),
			key:   "ENV",
			token: "t",
		},
		{name: "old environment", env: []string{"AMAZON_ACCESS_KEY_ID", "OLD", "AMAZON_SECRET_ACCESS_KEY", "old-secret"}, key: "OLD"},
		{name: "credentials file", env: append([]string{"AWS_SHARED_CREDENTIALS_FILE", file("credentials", keys("[default]", "FILE"))}, box...), key: "FILE"},
		{name: "profile of the config file", env: []string{"AWS_PROFILE", "x", "AWS_CONFIG_FILE", file("config", keys("[profile x]", "FILE"))}, key: "FILE"},
		{name: "container before web identity", env: append(box, web...), key: "BOX", token: "token-BOX"},
		{name: "container elsewhere in clear", env: []string{"AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://192.0.2.1/"}, err: "neither https nor local"},
		{name: "web identity", env: web, key: "WEB", token: "token-WEB-"},
		{name: "instance", env: ec2(true), key: "EC2", token: "token-EC2"},
		{name: "instance without session tokens", env: ec2(false), key: "EC2", token: "token-EC2"},
		{name: "v2 needs session tokens", config: `,"aws_imds_protocol_version":"v2"`, env: ec2(false), err: "instance: "},
		{name: "v2", config: `,"aws_imds_protocol_version":"v2"`, env: ec2(true), key: "EC2", token: "token-EC2"},
		{
			name:   "role",
			config: role + `,"aws_key":"OWN","aws_secret":"own-secret","aws_sts_endpoint_url":"` + server.URL + `"`,
			key:    "ROLE",
			token:  "token-ROLE-OWN",
		},
		{name: "role by web identity", config: role, env: web, key: "ROLE", token: "token-ROLE-WEB"},
		{name: "none", err: "none found on this host"},
		{name: "wrong secret", config: `,"aws_key":"OWN","aws_secret":"wrong"`, err: "403 The signature does not match. (cut)"},
		{
			name: "wrong secret with a session",
			env:  []string{"AWS_ACCESS_KEY_ID", "ENV", "AWS_SECRET_ACCESS_KEY", "wrong", "AWS_SESSION_TOKEN", "hidden"},
			err:  "does not match. (cut)",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			clearAWSEnv(t)
			for i := 0; i < len(test.env); i += 2 {
				t.Setenv(test.env[i], test.env[i+1])
			}

			p := pdktest.Build(t, pdktest.Options{Plugin: awslambda.Plugin, Config: `{` + server.endpointFields() + test.config + `}`})
			r := p.Do(pdktest.Request{Path: "/?a=b"})
			if test.err != "" {
				if r.Status != 500 || r.Err == nil || !strings.Contains(r.Err.Error(), test.err) || strings.Contains(r.Err.Error(), "hidden") {
					t.Errorf("got %d and %v, want 500 and %s", r.Status, r.Err, test.err)
				}
				return
			}

			if r.Err != nil || r.Status != 200 {
				t.Fatalf("got %d %s, %v", r.Status, r.Body, r.Err)
			}
			if got := server.lastCall(); got.key != test.key || got.token != test.token {
				t.Errorf("called with %s and %q, want %s and %q", got.key, got.token, test.key, test.token)
			}
		})
	}
}

func TestSTSEndpoints(t *testing.T) {
	requests := make(chan string, 10)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests <- r.Method + " " + r.Host
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(proxy.Close)

	for _, test := range []struct{ name, endpoint, mode, want string }{
		{"the region's", "", "", "sts.eu-west-1.amazonaws.com"},
		{"the region's in place of the global one", "https://sts.amazonaws.com", "", "sts.eu-west-1.amazonaws.com"},
		{"the global one", "", "legacy", "sts.amazonaws.com"},
		{"own", "https://vpce-1.sts.eu-west-1.vpce.amazonaws.com", "legacy", "vpce-1.sts.eu-west-1.vpce.amazonaws.com"},
	} {
		t.Run(test.name, func(t *testing.T) {
			clearAWSEnv(t)
			t.Setenv("AWS_STS_REGIONAL_ENDPOINTS", test.mode)
			endpoint := ""
			if test.endpoint != "" {
				endpoint = `,"aws_sts_endpoint_url":"` + test.endpoint + `"`
			}
			p := pdktest.Build(t, pdktest.Options{
				Plugin: awslambda.Plugin,
				Config: `{"function_name":"f","aws_region":"eu-west-1","proxy_url":"` + proxy.URL + `",
				"aws_key":"k","aws_secret":"s","aws_assume_role_arn":"arn:aws:iam::1:role/own"` + endpoint + `}`,
			})

			if r := p.Do(pdktest.Request{}); r.Status != 500 || r.Err == nil || !strings.Contains(r.Err.Error(), "get AWS credentials") {
				t.Errorf("got %d, %v", r.Status, r.Err)
			}
			if got, want := <-requests, "CONNECT "+test.want+":443"; got != want {
				t.Errorf("got %s, want %s", got, want)
			}

			for len(requests) > 0 {
				<-requests // wait for the retried request
			}
		})
	}
}

// An unresolved secret reference must not fall back to the node's credentials.
func TestEmptySecret(t *testing.T) {
	clearAWSEnv(t)
	for _, config := range []string{`{"aws_key":"","aws_secret":""}`, `{"aws_assume_role_arn":""}`} {
		_, err := awslambda.Plugin.Build(&pdktest.Env{Node: pdktest.NewNode(t)}, []byte(config))
		if err == nil || !strings.Contains(err.Error(), "is empty") {
			t.Errorf("%s: got %v", config, err)
		}
	}
}

package awslambda_test

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// fakeAWS mocks Lambda and STS. It rejects requests that are not signed with a known key.
type fakeAWS struct {
	*httptest.Server
	t testing.TB
	// respond writes the function's response. If it is nil, the event is echoed.
	respond func(w http.ResponseWriter, event string)

	mu    sync.Mutex
	calls []invocation
}

// invocation records one invocation of the function.
type invocation struct {
	key, token, path, event string
	header                  http.Header
}

// secrets maps the access key IDs that fakeAWS accepts to their secrets.
var secrets = map[string]string{
	"OWN": "own-secret", "ENV": "env-secret", "OLD": "old-secret", "FILE": "file-secret",
	"BOX": "box-secret", "WEB": "web-secret", "EC2": "ec2-secret", "ROLE": "role-secret",
}

func newFakeAWS(t testing.TB) *fakeAWS {
	c := &fakeAWS{t: t}
	c.Server = httptest.NewServer(c)
	t.Cleanup(c.Close)
	return c
}

// endpointFields returns the config fields that point the plugin at c.
func (c *fakeAWS) endpointFields() string {
	u, err := url.Parse(c.URL)
	if err != nil {
		c.t.Fatal(err)
	}
	return `"host":"` + u.Hostname() + `","port":` + u.Port() + `,"disable_https":true,"aws_region":"eu-west-1","function_name":"shout"`
}

// config returns a plugin config with static credentials and the fields in more.
func (c *fakeAWS) config(more string) string {
	if more != "" {
		more = "," + more
	}
	return `{` + c.endpointFields() + `,"aws_key":"OWN","aws_secret":"own-secret"` + more + `}`
}

func (c *fakeAWS) lastCall() invocation {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.calls) == 0 {
		c.t.Fatal("the function was not called")
	}
	return c.calls[len(c.calls)-1]
}

func (c *fakeAWS) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		c.t.Error(err)
	}

	service := "lambda"
	if r.URL.Path == "/" {
		service = "sts"
	}
	form, _ := url.ParseQuery(string(body))
	key := ""
	if form.Get("Action") != "AssumeRoleWithWebIdentity" {
		if key, err = verifySignature(r, body, service); err != nil {
			w.WriteHeader(http.StatusForbidden)
			_, _ = fmt.Fprintf(w, `{"Message":"The signature does not match.\n\nThe Canonical String was x-amz-security-token:%s"}`,
				r.Header.Get("X-Amz-Security-Token"))
			return
		}
	}

	if service == "sts" {
		c.assumeRole(w, form, key)
		return
	}

	c.mu.Lock()
	c.calls = append(c.calls, invocation{key, r.Header.Get("X-Amz-Security-Token"), r.RequestURI, string(body), r.Header})
	c.mu.Unlock()

	w.Header().Set("X-Amzn-Requestid", "aws")
	if c.respond != nil {
		c.respond(w, string(body))
		return
	}
	_, _ = w.Write(body)
}

// assumeRole issues role credentials to a caller with valid credentials or a web identity token.
func (c *fakeAWS) assumeRole(w http.ResponseWriter, form url.Values, key string) {
	action, id := form.Get("Action"), "ROLE"
	switch {
	case action == "AssumeRoleWithWebIdentity" && form.Get("WebIdentityToken") == "jwt" && form.Get("RoleArn") == "arn:aws:iam::1:role/web":
		id = "WEB"
	case action == "AssumeRole" && form.Get("RoleArn") == "arn:aws:iam::1:role/own" && form.Get("RoleSessionName") == "me":
	default:
		c.t.Errorf("%s asks for the role %v", key, form)
		w.WriteHeader(http.StatusForbidden)
		return
	}
	w.Header().Set("Content-Type", "text/xml")
	_, _ = fmt.Fprintf(w, `<%[1]sResponse><%[1]sResult><Credentials><AccessKeyId>%[2]s</AccessKeyId><SecretAccessKey>%[3]s</SecretAccessKey>`+
		`<SessionToken>token-%[2]s-%[4]s</SessionToken><Expiration>2999-01-01T00:00:00Z</Expiration></Credentials></%[1]sResult></%[1]sResponse>`,
		action, id, secrets[id], key)
}

// verifySignature checks the signature of a received request and returns its access key ID.
func verifySignature(r *http.Request, body []byte, service string) (string, error) {
	given := r.Header.Get("Authorization")
	_, rest, _ := strings.Cut(given, "Credential=")
	key, _, _ := strings.Cut(rest, "/")
	_, rest, _ = strings.Cut(given, "SignedHeaders=")
	names, _, _ := strings.Cut(rest, ",")
	at, err := time.Parse("20060102T150405Z", r.Header.Get("X-Amz-Date"))
	if err != nil {
		return "", err
	}
	again, err := http.NewRequest(r.Method, "http://"+r.Host+r.URL.RequestURI(), strings.NewReader(string(body)))
	if err != nil {
		return "", err
	}
	for name := range strings.SplitSeq(names, ";") {
		if name != "host" && name != "content-length" {
			again.Header[http.CanonicalHeaderKey(name)] = r.Header.Values(name)
		}
	}
	sum := sha256.Sum256(body)
	with := aws.Credentials{AccessKeyID: key, SecretAccessKey: secrets[key], SessionToken: r.Header.Get("X-Amz-Security-Token")}
	if err := v4.NewSigner().SignHTTP(r.Context(), with, again, hex.EncodeToString(sum[:]), service, "eu-west-1", at); err != nil {
		return "", err
	}
	if want := again.Header.Get("Authorization"); secrets[key] == "" || given != want {
		return "", fmt.Errorf("got %s, want %s", given, want)
	}
	return key, nil
}

// clearAWSEnv hides any AWS configuration of the host that runs the test.
func clearAWSEnv(t *testing.T) {
	t.Helper()
	none := filepath.Join(t.TempDir(), "none")
	for _, name := range []string{
		"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AMAZON_ACCESS_KEY_ID", "AMAZON_SECRET_ACCESS_KEY", "AMAZON_SESSION_TOKEN",
		"AWS_PROFILE", "AWS_REGION", "AWS_DEFAULT_REGION", "AWS_ROLE_ARN", "AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ENDPOINT_URL_STS",
		"AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
		"AWS_CONTAINER_AUTHORIZATION_TOKEN", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
	} {
		t.Setenv(name, "")
	}
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", none)
	t.Setenv("AWS_CONFIG_FILE", none)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
}

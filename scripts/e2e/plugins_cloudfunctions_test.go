package e2e

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
)

// lambda is a fake AWS Lambda with one function, which responds in the API Gateway proxy format.
type lambda struct {
	*httptest.Server
	key, secret string
	// denyAccess makes it reject all callers as unauthorized.
	denyAccess atomic.Bool
}

func newLambda(t *testing.T) *lambda {
	t.Helper()
	l := &lambda{key: "AKIDEXAMPLE", secret: "wJalrXUtnFEMI/K7MDENG"}
	l.Server = httptest.NewTLSServer(l)
	t.Cleanup(l.Close)
	return l
}

func (l *lambda) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if given, want := r.Header.Get("Authorization"), l.signature(r, body); given != want || l.denyAccess.Load() {
		w.WriteHeader(http.StatusForbidden)
		_, _ = fmt.Fprintf(w, `{"Message":"got %s, want %s"}`, given, want)
		return
	}
	var event struct {
		Path       string
		HTTPMethod string
		Query      map[string]string `json:"queryStringParameters"`
		Body       string
	}
	if err := json.Unmarshal(body, &event); err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	reply, _ := json.Marshal(map[string]any{
		"statusCode": 201, "headers": map[string]string{"Content-Type": "text/plain"}, "multiValueHeaders": map[string][]string{"Set-Cookie": {"a=1", "b=2"}},
		"body": fmt.Sprint(event.HTTPMethod, " ", event.Path, " ", event.Query["name"], " ", event.Body),
	})
	_, _ = w.Write(reply)
}

// signature computes the received request's Signature Version 4, following the AWS documentation.
func (l *lambda) signature(r *http.Request, body []byte) string {
	_, rest, _ := strings.Cut(r.Header.Get("Authorization"), "SignedHeaders=")
	signed, _, _ := strings.Cut(rest, ",")
	sum := func(b []byte) string { s := sha256.Sum256(b); return hex.EncodeToString(s[:]) }
	mac := func(key []byte, text string) []byte {
		h := hmac.New(sha256.New, key)
		h.Write([]byte(text))
		return h.Sum(nil)
	}

	var lines strings.Builder
	for name := range strings.SplitSeq(signed, ";") {
		value := r.Header.Get(name)
		switch name {
		case "host":
			value = r.Host
		case "content-length":
			value = fmt.Sprint(r.ContentLength)
		}
		lines.WriteString(name + ":" + value + "\n")
	}

	path, query, _ := strings.Cut(r.RequestURI, "?")
	path = strings.ReplaceAll(url.PathEscape(path), "%2F", "/")
	at := r.Header.Get("X-Amz-Date")
	scope := at[:min(8, len(at))] + "/eu-west-1/lambda/aws4_request"
	request := strings.Join([]string{r.Method, path, query, lines.String(), signed, sum(body)}, "\n")

	key := []byte("AWS4" + l.secret)
	for part := range strings.SplitSeq(scope, "/") {
		key = mac(key, part)
	}
	signature := mac(key, "AWS4-HMAC-SHA256\n"+at+"\n"+scope+"\n"+sum([]byte(request)))
	return "AWS4-HMAC-SHA256 Credential=" + l.key + "/" + scope + ", SignedHeaders=" + signed + ", Signature=" + hex.EncodeToString(signature)
}

// TestCloudFunctions checks that AWS and Azure functions respond on routes without a service.
func TestCloudFunctions(t *testing.T) {
	t.Parallel()
	aws, azure := newLambda(t), newEcho(t, "azure")
	c := newCluster(t, 0)
	n := c.newNode("--lua_ssl_trusted_certificate", certificateFile(t, aws.Server))
	n.env = append(n.env, "AWS_REGION=eu-west-1", "LAMBDA_KEY="+aws.key, "LAMBDA_SECRET="+aws.secret)
	n.start()
	n.awaitReady()

	host, port := splitHostPort(t, aws.Listener.Addr().String())
	for name, config := range map[string]object{
		"aws-lambda": {
			"host":                  host,
			"port":                  port,
			"function_name":         "hello:live",
			"qualifier":             "1",
			"aws_key":               "{vault://env/lambda-key}",
			"aws_secret":            "{vault://env/lambda-secret}",
			"awsgateway_compatible": true,
			"is_proxy_integration":  true,
			"base64_encode_body":    false,
		},
		"azure-functions": {"appname": azure.address()[:3], "hostdomain": azure.address()[4:], "https": false, "functionname": "hello", "apikey": "key"},
	} {
		c.must("POST", "/routes", form("name", name, "paths[]", "/"+name), 201)
		c.must("POST", "/routes/"+name+"/plugins", object{"name": name, "config": config}, 201)
	}

	for _, path := range []string{"/aws-lambda", "/azure-functions"} {
		eventually(t, waitTimeout, func() error {
			if r := n.try("GET", path, nil); r.err != nil || r.status == 404 || r.status == 503 {
				return fmt.Errorf("%s is not served yet: %w", path, r.checkStatus(200))
			}
			return nil
		}, n.program)
	}

	r := n.must("POST", "/aws-lambda/a%20b?name=jo", `{"x":1}`, 201)
	if string(r.body) != `POST /a%20b jo {"x":1}` || len(r.header.Values("Set-Cookie")) != 2 ||
		!strings.HasPrefix(r.header.Get("Via"), "2 ") || r.header.Get("X-Kong-Response-Latency") == "" {
		t.Errorf("Lambda's answer is %q with %v", r.body, r.header)
	}
	large := strings.Repeat("x", 10000)
	if r := n.must("POST", "/aws-lambda", large, 201); string(r.body) != "POST /  "+large {
		t.Errorf("the function did not get a large body: %.100q", r.body)
	}

	aws.denyAccess.Store(true)
	if r := n.must("GET", "/aws-lambda", nil, 500); strings.Contains(string(r.body), "AWS4") {
		t.Errorf("the client is told %s", r.body)
	}

	got := n.must("PUT", "/azure-functions/more?a=b", "x", 200, headers{"x-functions-key", "stolen"}).echoed(t)
	if got.Method != "PUT" || got.URL != "/api/hello?a=b" || got.Body != "x" || got.Headers["X-Functions-Key"][0] != "key" {
		t.Errorf("Azure got %+v", got)
	}

	azure.Close()
	if r := n.must("GET", "/azure-functions", nil, 500); r.text("message") != "An unexpected error occurred" {
		t.Errorf("without Azure: %s", r.body)
	}
}

package awslambda_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/awslambda"
)

// storedDefaults are the defaults that a stored config spells out.
const storedDefaults = `"log_type":"Tail","skip_large_bodies":true,"empty_arrays_mode":"legacy"`

// newInvokeAPI returns a mock that follows https://docs.aws.amazon.com/lambda/latest/dg/API_Invoke.html. A crash has the
// status 200, and the function's error as its body.
func newInvokeAPI(t *testing.T, crashes bool) *fakeAWS {
	server := newFakeAWS(t)
	server.respond = func(w http.ResponseWriter, event string) {
		asked := server.lastCall().header
		isAsynchronous := asked.Get("X-Amz-Invocation-Type") == "Event"
		w.Header().Set("Content-Type", "application/json")
		if asked.Get("X-Amz-Log-Type") == "Tail" && !isAsynchronous {
			w.Header().Set("X-Amz-Log-Result", base64.StdEncoding.EncodeToString([]byte("START")))
		}

		switch {
		case len(event) > 6<<20, isAsynchronous && len(event) > 1<<20:
			w.Header().Set("X-Amzn-Errortype", "RequestTooLargeException")
			w.WriteHeader(http.StatusRequestEntityTooLarge)
			_, _ = io.WriteString(w, `{"Type":"User","message":"too large"}`)
		case isAsynchronous:
			w.WriteHeader(http.StatusAccepted)
		case crashes:
			w.Header().Set("X-Amz-Function-Error", "Unhandled")
			_, _ = io.WriteString(w, `{"errorType":"KeyError","errorMessage":"private","stackTrace":["private.py"]}`)
		default:
			_, _ = io.WriteString(w, `[]`)
		}
	}
	return server
}

// eventFormats are the config fields that select each format of the event.
var eventFormats = []string{``, `,"forward_request_body":true`, `,"awsgateway_compatible":true`}

// bodyOf returns the request body that a function can read from its event.
func bodyOf(t *testing.T, event string) string {
	t.Helper()
	var e struct {
		Text            string `json:"text"`
		Body            string `json:"body"`
		RequestBody     string `json:"request_body"`
		IsBase64        bool   `json:"request_body_base64"`
		IsBase64Encoded bool   `json:"isBase64Encoded"`
	}
	if err := json.Unmarshal([]byte(event), &e); err != nil {
		t.Fatal(err)
	}
	if e.Text != "" {
		return `{"text":"` + e.Text + `"}`
	}

	body := e.Body + e.RequestBody
	if !e.IsBase64 && !e.IsBase64Encoded {
		return body
	}
	decoded, err := base64.StdEncoding.DecodeString(body)
	if err != nil {
		t.Fatal(err)
	}
	return string(decoded)
}

func TestFunctionGetsEveryBody(t *testing.T) {
	server := newInvokeAPI(t, false)
	random := rand.NewChaCha8([32]byte{})
	for _, format := range eventFormats {
		p := pdktest.Build(t, pdktest.Options{Plugin: awslambda.Plugin, Config: server.config(storedDefaults + format)})
		for _, size := range []int{20, 9000, 100_000} {
			binary := make([]byte, size)
			_, _ = random.Read(binary)
			text := strings.Repeat("x", size)

			for _, c := range []struct{ contentType, body string }{
				{"application/json", `{"text":"` + text + `"}`},
				{"application/json", `{"cut":"` + text},
				{"application/json", string(binary)},
				{"application/xml", text},
				{"text/plain", string(binary)},
				{"image/png", string(binary)},
				{"multipart/form-data; boundary=z", "--z\r\nContent-Disposition: form-data; name=\"f\"\r\n\r\n" + string(binary) + "\r\n--z--\r\n"},
			} {
				r := p.Do(pdktest.Request{Method: "POST", Header: [][2]string{{"Content-Type", c.contentType}}, Body: c.body})
				if got := bodyOf(t, server.lastCall().event); got != c.body {
					t.Errorf("%s, %d bytes of %s: the function got %.40q, want %.40q", format, size, c.contentType, got, c.body)
				}
				if r.Status != 200 || r.Body != `[]` || r.Get("X-Amz-Log-Result") != "" {
					t.Errorf("%s: got %d %v %s, want 200 and [] without a log", format, r.Status, r.Header, r.Body)
				}
			}
		}
	}
}

func TestEventSizeLimits(t *testing.T) {
	server := newInvokeAPI(t, false)
	for _, c := range []struct {
		config     string
		size, want int
	}{
		{``, 5 << 20, 200},
		{``, 6<<20 + 1, 413},
		{`,"awsgateway_compatible":true`, 5 << 20, 413}, // Base64 adds a third
		{`,"invocation_type":"Event"`, 900 << 10, 202},
		{`,"invocation_type":"Event"`, 1 << 20, 413},
	} {
		p := pdktest.Build(t, pdktest.Options{Plugin: awslambda.Plugin, Config: server.config(storedDefaults + c.config)})
		r := p.Do(pdktest.Request{Method: "POST", Header: [][2]string{{"Content-Type", "text/plain"}}, Body: strings.Repeat("x", c.size)})
		namesLimit := strings.Contains(r.Exchange.Ending.Reason, "6 MiB")
		if r.Status != c.want || namesLimit != (c.want == 413) {
			t.Errorf("%s, %d bytes: got %d (%s), want %d", c.config, c.size, r.Status, r.Exchange.Ending.Reason, c.want)
		}
	}
}

func TestCrashIsABadGateway(t *testing.T) {
	server := newInvokeAPI(t, true)
	for _, config := range append([]string{`,"is_proxy_integration":true`}, eventFormats...) {
		r := pdktest.Build(t, pdktest.Options{Plugin: awslambda.Plugin, Config: server.config(storedDefaults + config)}).Do(pdktest.Request{})
		why := r.Exchange.Ending.Reason
		if r.Status != 502 || strings.Contains(fmt.Sprint(r.Header, r.Body, why), "private") || !strings.Contains(why, "KeyError") {
			t.Errorf("%s: got %d %s (%s), want 502 and only the error's type in the reason", config, r.Status, r.Body, why)
		}
	}
}

func TestCrashReasonOmitsWhatIsAbsent(t *testing.T) {
	server := newInvokeAPI(t, true)
	for _, c := range []struct{ body, id, want string }{
		{`{"errorType":"KeyError"}`, "r-1", "the function failed with the error type 'KeyError'; search its log for the request 'r-1'"},
		{`{"errorType":"KeyError"}`, "", "the function failed with the error type 'KeyError'; see its log"},
		{`{}`, "r-1", "the function failed; search its log for the request 'r-1'"},
		{`null`, "", "the function failed; see its log"},
	} {
		server.respond = func(w http.ResponseWriter, _ string) {
			w.Header().Set("X-Amz-Function-Error", "Unhandled")
			w.Header().Set("X-Amzn-Requestid", c.id)
			_, _ = io.WriteString(w, c.body)
		}
		r := pdktest.Build(t, pdktest.Options{Plugin: awslambda.Plugin, Config: server.config(storedDefaults)}).Do(pdktest.Request{})
		if got := r.Exchange.Ending.Reason; got != c.want {
			t.Errorf("reason %q, want %q", got, c.want)
		}
	}
}

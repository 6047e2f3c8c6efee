package responsetransformer_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload/payloadtest"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/responsetransformer"
)

// padded returns prefix and suffix with as many letters between them as make size bytes. The letter
// depends on the size, so that bytes left in a reused buffer show.
func padded(prefix, suffix string, size int) string {
	return prefix + strings.Repeat(string(rune('a'+size%26)), size-len(prefix)-len(suffix)) + suffix
}

func TestSizesAroundBufferBounds(t *testing.T) {
	for bound := 4 << 10; bound <= 128<<10; bound *= 2 {
		for size := bound - 1; size <= bound+1; size++ {
			object, array, invalid := padded(`{"secret":1,"pad":"`, `"}`, size), padded(`["`, `"]`, size), padded(`{"pad":"`, `",}`, size)
			for body, want := range map[string]string{
				object:                             `{` + object[len(`{"secret":1,`):size-1] + `,"added":"longer than the secret"}`,
				array:                              array,
				invalid:                            invalid,
				padded(`{"secret":"`, `",}`, size): "", // refused
			} {
				for _, encoding := range []string{"identity", "gzip"} { // gzip hides the length
					r := transform(t, `{"remove":{"json":["secret"]},"add":{"json":["added:longer than the secret"]}}`,
						encoded(encoding, payloadtest.Encode(t, encoding, body)))
					if (r.Status == 502) != (want == "") || r.Status != 502 && r.Body != want {
						t.Errorf("%d bytes of %.12q as %s: got %d with %d bytes, want %d bytes", size, body, encoding, r.Status, len(r.Body), len(want))
					}
					r.Exchange.Reset() // returns the buffers to the pool
				}
			}
		}
	}
}

func TestEditsWhatEarlierFiltersSend(t *testing.T) {
	const old, changed = `{"SECRET":1,"pad":"`, `{"secret":1,"pad":"`
	for name, filter := range map[string]func(chunk []byte) []byte{
		"in a copy": bytes.ToLower,
		"in place":  func(chunk []byte) []byte { return append(chunk[:0], bytes.ToLower(chunk)...) },
	} {
		for _, size := range []int{100, 10_000, 100_000} {
			earlier := &pdktest.Plugin{Order: 1000, Phases: pdk.Phases{
				BodyFilter: func(_ *pdk.Exchange, chunk []byte, _ bool) ([]byte, error) { return filter(chunk), nil },
			}}
			p := pdktest.Build(t, pdktest.Options{Plugin: responsetransformer.Plugin, Config: removal})
			r := pdktest.Run(t, p.NewExchange(pdktest.Request{}), []*pdktest.Plugin{earlier, p}, func(*pdk.Exchange) pdktest.Response {
				return pdktest.Response{Header: [][2]string{{"Content-Type", "application/json"}}, Body: padded(old, `"}`, size)}
			})
			if want := strings.Replace(padded(changed, `"}`, size), `"secret":1,`, "", 1); r.Body != want {
				t.Errorf("%d bytes changed %s: got %.40q, want %.40q", size, name, r.Body, want)
			}
		}
	}
}

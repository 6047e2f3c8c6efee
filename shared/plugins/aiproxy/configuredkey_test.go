package aiproxy_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/aiproxy"
	"github.com/sluice-gateway/sluice/shared/plugins/requesttransformer"
)

func TestKeyFromRequestTransformer(t *testing.T) {
	const ownKey, ownURL = `"header_name":"Authorization","header_value":"k"`, `"upstream_url":"http://127.0.0.1:9/"`

	for _, test := range []struct {
		edit, auth, options string
		want                bool
	}{
		{`"add":{"headers":["x-api-key:operator"]}`, "", "", true},
		{`"replace":{"headers":["api-key:operator"]}`, "", "", true},
		{`"append":{"headers":["api-key:operator"]}`, "", "", true},
		{`"add":{"headers":["api-key:operator"]}`, "", "", false},
		{`"add":{"querystring":["api_key:operator"]}`, "", "", true},
		{`"replace":{"querystring":["key:operator"]}`, "", "", true},
		{`"add":{"headers":["x-api-key:operator"]}`, ownKey, ownURL, true},
		{`"add":{"headers":["x-api-key:operator"],"querystring":["api_key:operator"]}`, ownKey, "", false},
	} {
		transformer := pdktest.Build(t, pdktest.Options{Plugin: requesttransformer.Plugin, Config: "{" + test.edit + "}"})
		proxy := pdktest.Build(t, pdktest.Options{Plugin: aiproxy.Plugin, Config: fmt.Sprintf(
			`{"route_type":"llm/v1/chat","auth":{%s},"model":{"provider":"openai","name":"m","options":{%s}}}`, test.auth, test.options)})

		x := proxy.NewExchange(pdktest.Request{
			Method: "POST", Path: "/?key=client%41", Body: chatRequestBody,
			Header: [][2]string{{"Content-Type", "application/json"}, {"Api-Key", "client"}},
		})

		var sent string
		pdktest.Run(t, x, []*pdktest.Plugin{transformer, proxy}, func(x *pdk.Exchange) pdktest.Response {
			sent = fmt.Sprint(x.Request.Header.Fields(), x.Upstream.RawQuery)
			return pdktest.Response{}
		})
		if sent == "" || strings.Contains(sent, "client") || strings.Contains(sent, "operator") != test.want {
			t.Errorf("%+v: the provider got %q", test, sent)
		}
	}
}

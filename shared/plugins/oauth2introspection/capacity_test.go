package oauth2introspection

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/cachetest"
)

func TestTokensAreChargedWhatTheyTake(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, `{"active":true,"sub":"alice","client_id":"app","scope":"read write","profile":"%01100d"}`, 0)
	}))
	defer server.Close()
	config := fmt.Sprintf(`{"introspection_url":%q,"authorization_value":"a"}`, server.URL)
	g := pdktest.Build(t, pdktest.Options{Plugin: Plugin, Config: config})
	for i := range 500 {
		g.Do(pdktest.Request{Path: fmt.Sprintf("/?access_token=%01200d", i)})
	}

	if bytes := cachetest.CheckCharge(t, g.Env); 200_000*bytes > 1<<30 {
		t.Errorf("a token takes %d bytes, want room for 200,000 in a quarter of 4 GiB", bytes)
	}
}

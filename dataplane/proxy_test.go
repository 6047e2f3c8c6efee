package dataplane

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/process/settings"
)

func TestHeadersAfterPROXYAreNotTrustedIfItNamesTheClient(t *testing.T) {
	for args, want := range map[string]bool{
		"":                                  false,
		"--real_ip_header proxy_protocol":   false,
		"--real_ip_header CF-Connecting-IP": true,
		"--nginx_proxy_real_ip_header X-Forwarded-For":                      true,
		"--real_ip_header X-Real-IP --proxy_protocol_trust_headers off":     false,
		"--real_ip_header proxy_protocol --proxy_protocol_trust_headers on": true,
	} {
		s, err := settings.Load(settings.Options{Plane: settings.DataPlane, Args: strings.Fields(args), Files: []string{}})
		if err != nil {
			t.Fatal(err)
		}
		if got := trustsProxiedHeaders(s); got != want {
			t.Errorf("trustsProxiedHeaders(%s) = %t, want %t", args, got, want)
		}
	}
}

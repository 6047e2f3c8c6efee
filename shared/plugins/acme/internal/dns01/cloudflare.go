package dns01

import (
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/libdns/cloudflare"

	"github.com/sluice-gateway/sluice/shared/dial"
	"github.com/sluice-gateway/sluice/shared/dial/tlsclient"
)

const (
	// maxResponseBytes bounds a response from Cloudflare, and maxErrorBytes the part that an error quotes.
	maxResponseBytes = 4 << 20
	maxErrorBytes    = 300
)

// CloudflareConfig is the field dns.cloudflare.
type CloudflareConfig struct {
	APIToken string `json:"api_token"`
}

type cloudflareProvider struct {
	CloudflareConfig
	roots *x509.CertPool
}

func (p cloudflareProvider) Add(ctx context.Context, r Record) error {
	return p.call(func(api *cloudflare.Provider) error {
		_, err := api.AppendRecords(ctx, strings.TrimSuffix(r.Zone, "."), r.libdns())
		return err
	})
}

func (p cloudflareProvider) Remove(ctx context.Context, r Record) error {
	return p.call(func(api *cloudflare.Provider) error {
		_, err := api.DeleteRecords(ctx, strings.TrimSuffix(r.Zone, "."), r.libdns())
		return err
	})
}

func (p cloudflareProvider) call(do func(*cloudflare.Provider) error) error {
	transport := dial.NewTransport(10 * time.Second)
	transport.Proxy = dial.ProxyFromEnvironment
	tlsclient.Verification{}.Secure(transport, p.roots)
	defer transport.CloseIdleConnections()

	client := &cloudflareClient{transport: transport}
	if err := do(&cloudflare.Provider{APIToken: strings.TrimSpace(p.APIToken), HTTPClient: client}); err != nil {
		return err
	}
	return client.failure
}

// cloudflareClient keeps the last failure, because libdns takes a failed search for a record that is already
// deleted. It also reports the status of an error page that is not JSON, and follows no redirect.
type cloudflareClient struct {
	transport *http.Transport
	failure   error
}

// Do implements cloudflare.HTTPClient.
func (c *cloudflareClient) Do(r *http.Request) (*http.Response, error) {
	response, err := c.transport.RoundTrip(r)
	if err != nil {
		c.failure = err
		return nil, err
	}

	if response.StatusCode/100 != 2 {
		defer func() { _ = response.Body.Close() }()
		body, _ := io.ReadAll(io.LimitReader(response.Body, maxErrorBytes)) // the status is enough
		c.failure = fmt.Errorf("the API responded %d: %s", response.StatusCode, strings.Join(strings.Fields(string(body)), " "))
		return nil, c.failure
	}

	response.Body = http.MaxBytesReader(nil, response.Body, maxResponseBytes)
	return response, nil
}

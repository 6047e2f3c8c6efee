package migrate

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"time"

	"github.com/sluice-gateway/sluice/shared/base/pemdata"
	"github.com/sluice-gateway/sluice/shared/dial"
)

const (
	requestTimeout = time.Minute
	// maxResponse limits the size of one response from Kong, in bytes.
	maxResponse = 256 << 20
)

const credentialsHint = "; pass credentials with --header 'Kong-Admin-Token: ...'"

var errForbidden = errors.New("403 Forbidden" + credentialsHint)

var errNotFound = errors.New("404 Not Found")

// object is an entity whose values stay raw JSON, so that large numbers do not lose precision.
type object map[string]json.RawMessage

func (o object) text(field string) (text string) {
	_ = json.Unmarshal(o[field], &text) // a value that is not a string counts as unset
	return text
}

// client reads Kong's Admin API. It sends only GET requests, and only to the given host.
type client struct {
	http   *http.Client
	base   *url.URL
	header http.Header
}

func newClient(o Options) (*client, error) {
	base, err := url.Parse(o.From)
	isHTTP := err == nil && (base.Scheme == "http" || base.Scheme == "https")
	if !isHTTP || base.Host == "" {
		return nil, errors.New("--from: expected a URL such as http://kong:8001")
	}

	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if o.CACert != "" {
		text, err := os.ReadFile(o.CACert)
		if err != nil {
			return nil, fmt.Errorf("--ca-cert: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pemdata.Bytes(text)) {
			return nil, fmt.Errorf("--ca-cert: no certificate in %s", o.CACert)
		}
	}

	transport := dial.NewTransport(0)
	transport.TLSClientConfig = config
	transport.Proxy = http.ProxyFromEnvironment
	httpClient := dial.NewClient(transport, requestTimeout)

	// A redirect would take the admin token to another host.
	httpClient.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &client{base: base, header: o.Header, http: httpClient}, nil
}

func (c *client) get(ctx context.Context, path string, query url.Values, into any) error {
	address := c.base.JoinPath(path) //nolint:gosec // any path stays on the server that the user named
	address.RawQuery = query.Encode()

	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address.String(), nil)
	if err != nil {
		return err
	}

	maps.Copy(r.Header, c.header)
	r.Host = c.header.Get("Host")

	response, err := c.http.Do(r)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()

	switch code := response.StatusCode; code {
	case http.StatusOK:
		if err = json.NewDecoder(http.MaxBytesReader(nil, response.Body, maxResponse)).Decode(into); err == nil {
			return nil
		}
		err = fmt.Errorf("not a response of Kong's Admin API: %w", err)
	case http.StatusNotFound:
		err = errNotFound
	case http.StatusUnauthorized:
		err = errors.New("401 Unauthorized" + credentialsHint)
	case http.StatusForbidden:
		err = errForbidden
	default:
		err = fmt.Errorf("%d %s", code, http.StatusText(code))
	}

	return fmt.Errorf("GET %s: %w", address.Redacted(), err)
}

// objects is a JSON array. Kong encodes some empty ones as {}.
type objects []object

func (l *objects) UnmarshalJSON(b []byte) error {
	if string(b) == "{}" {
		*l = objects{}
		return nil
	}
	return json.Unmarshal(b, (*[]object)(l))
}

// list calls visit for every entity of a collection. found is false if Kong does not have the
// collection.
func (c *client) list(ctx context.Context, path string, visit func(object) error) (found bool, err error) {
	query := url.Values{"size": {"1000"}}
	seen := map[string]bool{}
	for {
		var page struct {
			Data         objects
			Offset, Next string
		}
		if err := c.get(ctx, path, query, &page); errors.Is(err, errNotFound) && len(seen) == 0 {
			return false, nil
		} else if err != nil {
			return true, err
		}
		if page.Data == nil {
			return true, fmt.Errorf("GET %s: the response has no data array", path)
		}

		for _, o := range page.Data {
			if err := visit(o); err != nil {
				return true, err
			}
		}

		if page.Offset == "" && page.Next == "" {
			return true, nil
		}
		if next, err := url.Parse(page.Next); err == nil {
			page.Offset = cmp.Or(page.Offset, next.Query().Get("offset"))
		}
		if page.Offset == "" || seen[page.Offset] {
			return true, fmt.Errorf("GET %s: pagination does not advance", path)
		}

		seen[page.Offset] = true
		query.Set("offset", page.Offset)
	}
}

package authserver

import (
	"net/url"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Values of mode.
const (
	ModeHTTP = "http"
	ModeOPA  = "opa"
)

// Values of path_spelling.
const (
	SpellingDecoded = "decoded"
	SpellingEscaped = "escaped"
)

// PolicyOnlyField returns the field policy_only.
func PolicyOnlyField() schema.Field {
	return schema.Field{Name: "policy_only", Type: schema.Boolean, Default: false}.AsExtra().
		Described("The server only allows or denies, and the upstream's response does not depend on the credentials that it checks. Caches then treat the callers that it allows as anonymous.")
}

// Config is the config of forward-auth, whose schema describes the fields.
type Config struct {
	URL             string            `json:"url"`
	Mode            string            `json:"mode"`
	PathSpelling    string            `json:"path_spelling"`
	PolicyOnly      bool              `json:"policy_only"`
	Method          string            `json:"method"`
	RequestHeaders  []string          `json:"request_headers"`
	Headers         map[string]string `json:"headers"`
	HeaderTemplates map[string]string `json:"header_templates"`
	UpstreamHeaders []string          `json:"upstream_headers"`
	UserHeader      string            `json:"user_header"`
	SigninURL       string            `json:"signin_url"`
	Timeout         int               `json:"timeout"`
	SSLVerify       bool              `json:"ssl_verify"`
}

func (c *Config) validate() error {
	for field, text := range map[string]string{"url": c.URL, "signin_url": c.SigninURL} {
		if err := checkTemplate(text, isURLVariable); err != nil {
			return schema.Violate("config."+field, err.Error())
		}
	}
	for name, value := range c.Headers {
		if !httpguts.ValidHeaderFieldValue(value) {
			return schema.Violate("config.headers", "the value of "+name+" contains a control character")
		}
	}
	for _, name := range c.UpstreamHeaders {
		if auth.MatchesHeader(name, FramingHeaders...) {
			return schema.Violate("config.upstream_headers", "cannot contain "+name)
		}
	}

	u, err := url.Parse(c.URL)
	isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https")
	switch {
	case !isHTTP || u.Host == "":
		return schema.Violate("config.url", "expected an http or https URL")
	case strings.Contains(u.Host, "$") || u.User != nil:
		// A variable would let the client choose the server that authorizes it.
		return schema.Violate("config.url", "the host cannot contain variables or credentials")
	case c.Mode == ModeHTTP && (strings.HasPrefix(u.Path, "/v1/data/") || strings.HasPrefix(u.Path, "/v0/data/")):
		return schema.Violate("config.url", "is the Data API of Open Policy Agent, which responds 200 even when it denies: set mode to opa")
	case c.Mode == ModeOPA && strings.Contains(c.URL, "$"):
		return schema.Violate("config.url", "cannot contain variables in mode opa")
	case c.Mode == ModeOPA && c.Method != "":
		return schema.Violate("config.method", "cannot be set in mode opa")
	case c.Mode != ModeOPA && c.PathSpelling != "":
		return schema.Violate("config.path_spelling", "can be set only in mode opa")
	}
	return nil
}

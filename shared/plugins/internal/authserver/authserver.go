// Package authserver asks an authorization server about a request, and identifies the caller by its
// response. It is the engine of the forward-auth and opa plugins.
package authserver

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/dial/retry"
	"github.com/sluice-gateway/sluice/shared/dial/tlsclient"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/pdk/relay"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
	"github.com/sluice-gateway/sluice/shared/runtimes/ops"
)

// Limits on the authorization server's response, in bytes.
const (
	maxResponseHeader = 64 << 10
	maxResponseBody   = 256 << 10
)

// Client asks one authorization server.
type Client struct {
	Config
	log    hclog.Logger
	client *relay.Server
	// server is the host and port of the URL.
	server string
	// cookieSlot holds the Set-Cookie values of a response that allowed the request.
	cookieSlot int
	// variables reads the nginx variables of header_templates.
	variables map[string]ops.Value
}

// Build returns the phases that allow or deny a request as the server decides.
func Build(env pdk.Env, c Config) (pdk.Phases, error) {
	if err := c.validate(); err != nil {
		return pdk.Phases{}, err
	}
	variables, err := c.nginxVariables()
	if err != nil {
		return pdk.Phases{}, err
	}
	p := New(env, "forward-auth", c)
	p.variables = variables
	p.cookieSlot = env.Slot()
	return pdk.Phases{Access: p.access, HeaderFilter: p.headerFilter, Vouches: c.UpstreamHeaders}, nil
}

// New sets up the client of a server, whose health is reported as a dependency of the given kind.
func New(env pdk.Env, kind string, c Config) *Client {
	p := &Client{Config: c, server: retry.ServerName(c.URL), log: env.Logger()}
	if !env.Validating() {
		shared, _ := env.Shared("client "+strconv.FormatBool(c.SSLVerify), func() any {
			verification := tlsclient.ByField("ssl_verify", c.SSLVerify)
			client := tlsclient.HTTP(tlsclient.HTTPOptions{Connect: 10 * time.Second, Idle: time.Minute, Verification: verification, Roots: env.TrustedRoots()})
			client.Transport.(*http.Transport).MaxResponseHeaderBytes = maxResponseHeader
			return &relay.Client{HTTP: client, MaxBody: maxResponseBody, Verification: verification}
		}).(*relay.Client)
		input := retry.CallerRequest
		if c.Mode == ModeOPA {
			input = retry.CallerContent // the decision is in the body
		}
		p.client = shared.Server(env, kind, c.URL, input)
	}
	return p
}

func (p *Client) access(x *pdk.Exchange) error {
	p.removeForgedHeaders(x)
	decide := p.askServer
	if p.Mode == ModeOPA {
		decide = p.askOPA
	}
	request := describe(&x.Request)
	if request.climbs(p.URL) {
		return x.WithReason("the authorization URL has a dot segment").Exit(http.StatusBadRequest, "Invalid path")
	}
	if p.variables[ops.CountryVariable] != nil {
		if _, err := x.Country(); err != nil { // the server would take the client for one without a country
			return x.WithReason(err.Error()).Fail(http.StatusServiceUnavailable, "Cannot determine the client's country")
		}
	}

	response, err := decide(x, request)
	switch {
	case errors.Is(err, pdk.ErrClientGone):
		return err
	case err != nil:
		p.log.Error("the authorization server did not decide", "request_id", strings.Clone(x.ID), "error", err)
		return x.WithReason("the authorization server did not decide: "+idp.Reason(err)).
			Fail(http.StatusServiceUnavailable, "The authorization server is unavailable")
	case response.Status >= http.StatusMultipleChoices:
		return p.deny(x, request, response)
	}
	p.Admit(x, response.Header, p.UpstreamHeaders)
	p.correctUserHeader(x, response.Header)
	if cookies := response.Header["Set-Cookie"]; cookies != nil {
		*x.Slot(p.cookieSlot) = cookies
	}
	return nil
}

// Admit identifies the caller, and replaces the named request headers with those of the server's response.
func (p *Client) Admit(x *pdk.Exchange, response http.Header, names []string) {
	p.identifyCaller(x, response, names)
	auth.StripHeaders(x, names...)
	for _, name := range names {
		for _, value := range response.Values(name) {
			x.Request.Header.Add(name, value)
		}
	}
}

// correctUserHeader replaces the client's value of user_header, if there is one, with the server's.
func (p *Client) correctUserHeader(x *pdk.Exchange, response http.Header) {
	h := &x.Request.Header
	if p.UserHeader == "" || h.IsEdited(p.UserHeader) {
		return
	}
	sent := h.Has(p.UserHeader)
	h.Del(p.UserHeader) // in every spelling
	if user := joinedValue(response, p.UserHeader); sent && user != "" {
		h.Set(p.UserHeader, user)
	}
}

// anyCredential looks for credentials under all usual names, because only the authorization server knows which one it expects.
var anyCredential = reason.NewMissing("credentials", reason.Sources{Headers: []string{"Cookie"}})

func describeDenial(x *pdk.Exchange, status int) string {
	arrived := cmp.Or(anyCredential.Arrived(x), "no cookie, and no header or query parameter with a usual name for credentials")
	if x.Request.IsCORSPreflight() {
		arrived = "a CORS preflight, which browsers send without credentials"
	}
	return reason.Format(&x.Text, "the authorization server responded with %v; the client sent %v", status, arrived)
}

// deny sends the client the authorization server's response, or redirects it to the sign-in page.
func (p *Client) deny(x *pdk.Exchange, request original, response *relay.Response) error {
	x.WithReason(describeDenial(x, response.Status))
	switch {
	case x.IsGRPC() && response.Status == http.StatusForbidden:
		return x.Exit(http.StatusForbidden, "Forbidden")
	case x.IsGRPC():
		return x.Exit(http.StatusUnauthorized, "Unauthorized")
	case response.Status == http.StatusUnauthorized && p.SigninURL != "":
		response = &relay.Response{Status: http.StatusFound, Header: http.Header{
			"Location": {request.expand(p.SigninURL)}, "Set-Cookie": response.Header["Set-Cookie"],
		}}
	}
	for _, name := range p.UpstreamHeaders {
		response.Header.Del(name) // it may be a token that is meant only for the upstream
	}
	if response.Header["Set-Cookie"] != nil { // the server may complete a login with a redirect
		x.Response.Personal = true
	}
	return response.Exit(x)
}

func (p *Client) headerFilter(x *pdk.Exchange) error {
	cookies, _ := (*x.Slot(p.cookieSlot)).([]string)
	for _, cookie := range cookies {
		x.Response.AddSessionCookie(cookie)
	}
	return nil
}

// askServer sends the client's headers to the server, whose status is the decision.
func (p *Client) askServer(x *pdk.Exchange, request original) (*relay.Response, error) {
	header := p.clientHeaders(x)
	request.setForwardingHeaders(header)
	if p.Headers["X-Sent-From"] == "nginx-ingress-controller" {
		request.setIngressNginxHeaders(header, strings.Clone(requestID(x)))
	}
	valid := p.setTemplateHeaders(x, request, header)
	if !valid {
		return nil, errors.New("header_templates is invalid or too large with this request's variables")
	}
	return p.send(x, cmp.Or(p.Method, http.MethodGet), request.expand(p.URL), header, nil)
}

// send calls the authorization server. A status that is not the caller's fault is returned as an error.
func (p *Client) send(x *pdk.Exchange, method, target string, header http.Header, body []byte) (*relay.Response, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(p.Timeout)*time.Millisecond)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, target, bytes.NewReader(body))
	if err != nil {
		return nil, errors.New("the URL is invalid with this request's variables") // err would quote client data
	}
	for name, value := range p.Headers {
		header.Set(name, value)
	}
	r.Header = header
	r.Host = header.Get("Host")
	// An empty key is not sent. It lets the transport retry any method if a pooled connection was closed.
	if r.Header["Idempotency-Key"] == nil {
		r.Header["Idempotency-Key"] = nil
	}
	return p.client.DoFor(x, r)
}

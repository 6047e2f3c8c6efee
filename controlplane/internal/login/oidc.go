package login

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// headerEmailVerified is the request header in which the plugin reports the email_verified claim.
const headerEmailVerified = "Email-Verified"

// WithProvider handles both steps of the authorization code flow, and returns where the browser goes
// next: first to the provider, and after the callback to the web UI.
func (s *Service) WithProvider(w http.ResponseWriter, r *http.Request) (location string, err error) {
	x := exchangeFor(r)
	defer x.Reset()
	if err := s.provider.run(x); err != nil {
		return "", err
	}
	if x.Exited() {
		for _, f := range x.Response.Header.Fields() {
			if pdk.EqualFold(f.Name, "Set-Cookie") {
				w.Header().Add("Set-Cookie", strings.Clone(f.Value))
			}
		}
		return strings.Clone(x.Response.Header.Get("Location")), nil
	}
	name := x.Credential.Key
	claim := strings.Join(s.mapping.Claim, ".")
	if name == "" || len(name) > access.MaxNameLength {
		return "", fmt.Errorf("%w: the claim %s is missing or too long; check admin_claim, scopes and search_user_info", ErrNotAdmitted, claim)
	}
	if claim == "email" && x.Request.Header.Get(headerEmailVerified) == "false" {
		return "", fmt.Errorf("%w: the provider has not verified the address %s", ErrNotAdmitted, name)
	}
	template := &access.User{Record: access.Record{Name: name}, Account: access.NewAccount()}
	template.Account.TokenEnabled = !s.mapping.TokenDisabled
	attribute(r, "", name)
	if !s.mapping.AutoCreate {
		template = nil
	}
	return s.ReturnURL(r), s.admit(w, r, s.mapping.matcher(name), template, x.Groups)
}

// ReturnURL returns the page that a browser opens after a login at the provider.
func (s *Service) ReturnURL(r *http.Request) string {
	if len(s.mapping.ReturnTo) > 0 {
		return s.mapping.ReturnTo[0]
	}
	return s.o.UI.url(r)
}

func exchangeFor(r *http.Request) *pdk.Exchange {
	x := &pdk.Exchange{Request: pdk.Request{
		Method: http.MethodGet, Scheme: scheme(r), ForwardedProto: scheme(r), Host: r.Host,
		Path: r.URL.Path, RawPath: r.URL.EscapedPath(), RawQuery: r.URL.RawQuery, HasQuery: r.URL.RawQuery != "",
	}}
	for _, line := range r.Header.Values("Cookie") {
		x.Request.Header.Add("Cookie", line)
	}
	return x
}

package login

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Request headers in which the plugin reports claims.
const (
	headerIssuer        = "Login-Issuer"
	headerSubject       = "Login-Subject"
	headerEmailVerified = "Email-Verified"
	// headerDomainVerified has xms_edov, Entra ID's optional substitute for email_verified.
	headerDomainVerified = "Email-Domain-Verified"
)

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

	h := &x.Request.Header
	attribute(r, "", name)
	l := &access.Login{
		Match:           s.mapping.matcher(name),
		Groups:          x.Groups,
		GroupsDelimiter: s.mapping.GroupsDelimiter,
		Identity:        &access.Identity{Issuer: h.Get(headerIssuer), Subject: h.Get(headerSubject)},
		Proof:           s.proofOf(claim, h),
	}
	if s.mapping.AutoCreate {
		l.Template = &access.User{Record: access.Record{Name: name}, Account: access.NewAccount()}
		l.Template.Account.TokenEnabled = !s.mapping.TokenDisabled
	}

	return s.ReturnURL(r), s.admit(w, r, l)
}

// proofOf returns how far the provider vouches for the claim that names the admin.
func (s *Service) proofOf(claim string, h *pdk.Header) access.Proof {
	statement := cmp.Or(h.Get(headerEmailVerified), h.Get(headerDomainVerified))
	verified, _ := strconv.ParseBool(statement) // any other value means false
	switch {
	case claim == "sub":
		return access.Verified
	case claim != "email":
		return access.Asserted
	case verified:
		return access.Verified
	case statement == "" && !s.mapping.RequireVerified:
		return access.Asserted
	}
	return access.Refuted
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
		Method:         http.MethodGet,
		Scheme:         scheme(r),
		ForwardedProto: scheme(r),
		Host:           r.Host,
		Path:           r.URL.Path,
		RawPath:        r.URL.EscapedPath(),
		RawQuery:       r.URL.RawQuery,
		HasQuery:       r.URL.RawQuery != "",
	}}
	for _, line := range r.Header.Values("Cookie") {
		x.Request.Header.Add("Cookie", line)
	}
	return x
}

package login

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/ldapauth"
	"github.com/sluice-gateway/sluice/shared/plugins/openidconnect"
	"github.com/sluice-gateway/sluice/shared/plugins/session"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/secrets/websession"
)

// sessionConfig holds the fields of the session plugin that apply to admins. Timeouts are in seconds.
type sessionConfig struct {
	Name             string  `json:"cookie_name"`
	Path             string  `json:"cookie_path"`
	Domain           string  `json:"cookie_domain"`
	SameSite         string  `json:"cookie_same_site"`
	HTTPOnly         bool    `json:"cookie_http_only"`
	Secure           *bool   `json:"cookie_secure"` // nil follows the request
	Idling           float64 `json:"idling_timeout"`
	Rolling          float64 `json:"rolling_timeout"`
	Absolute         float64 `json:"absolute_timeout"`
	Remember         bool    `json:"remember"`
	RememberRolling  float64 `json:"remember_rolling_timeout"`
	RememberAbsolute float64 `json:"remember_absolute_timeout"`
}

// mapping holds the fields of admin_gui_auth_conf that Sluice applies instead of the plugin.
type mapping struct {
	Claim         []string `json:"admin_claim"`
	By            []string `json:"admin_by"`
	IgnoreCase    bool     `json:"by_username_ignore_case"`
	AutoCreate    bool     `json:"admin_auto_create"`
	TokenDisabled bool     `json:"admin_auto_create_rbac_token_disabled"`
	ReturnTo      []string `json:"login_redirect_uri"`

	GroupsDelimiter string `json:"authenticated_groups_delimiter"`
	RequireVerified bool   `json:"admin_require_verified_email"`
}

var (
	sessionField = regexp.MustCompile(
		`^(cookie_(name|path|domain|same_?site|http_?only|secure|lifetime|idletime|persistent)|(remember_)?(idling|rolling|absolute)_timeout|remember)$`,
	)
	mappingField = regexp.MustCompile(`^((admin|consumer)_(claim|by)|admin_auto_create(_rbac_token_disabled)?|by_username_ignore_case|login_redirect_uri|` +
		`authenticated_groups_delimiter|admin_require_verified_email)$`)
	unusedLDAPField = regexp.MustCompile(`^(cache_ttl|authenticated_groups_delimiter|admin_require_verified_email)$`)
	// proxyField matches the plugins' fields that apply only to proxied requests.
	proxyField = regexp.MustCompile(
		`^((anonymous|auth_methods|response_mode|credential_claims?)$|(consumer|login|logout|upstream|downstream|unauthorized|forbidden|unexpected)_)`,
	)
)

// matcher returns a function that reports whether an admin has the given login name.
func (m *mapping) matcher(name string) func(*access.User) bool {
	folded := access.FoldName(name)
	return func(u *access.User) bool {
		matches := map[string]bool{
			"id":        u.ID == name,
			"username":  u.Name == name || (m.IgnoreCase && access.FoldName(u.Name) == folded),
			"custom_id": name != "" && u.Account.CustomID == name,
		}
		return slices.ContainsFunc(m.By, func(field string) bool { return matches[field] })
	}
}

// configure applies both settings. key encrypts the state of OpenID Connect logins.
func (s *Service) configure(key string) error {
	auth, err := schema.DecodeObject([]byte(cmp.Or(s.o.AuthConfig, "{}")))
	if err != nil || !utf8.ValidString(s.o.AuthConfig) { // the parser replaces other bytes, also in a secret
		return errors.New("admin_gui_auth_conf: expected a JSON object in UTF-8") // the parser's error may quote a secret
	}

	sessions, err := schema.DecodeObject([]byte(cmp.Or(s.o.SessionConfig, "{}")))
	if err != nil || !utf8.ValidString(s.o.SessionConfig) {
		return errors.New("admin_gui_session_conf: expected a JSON object in UTF-8")
	}

	// With openid-connect, Kong takes the session's fields from admin_gui_auth_conf.
	for name, value := range auth {
		if short, found := strings.CutPrefix(name, "session_"); found {
			sessions[short] = value
			delete(auth, name)
		}
	}

	if err := s.configureSessions(sessions); err != nil {
		return fmt.Errorf("admin_gui_session_conf: %w", err)
	}
	if err := s.configureProvider(auth, key); err != nil {
		return fmt.Errorf("admin_gui_auth_conf: %w", err)
	}
	return nil
}

func (s *Service) configureSessions(given schema.Object) error {
	// Cookies are not specific to a port, so the name must differ from that of the plugins' cookies.
	config := schema.Object{"cookie_name": "sluice_admin", "cookie_secure": nil}
	maps.Copy(config, extract(given, sessionField))
	s.reportUnused("session", given)
	raw, err := validate(session.Plugin, config)
	if err != nil {
		return err
	}
	c := &s.cookie
	if err := json.Unmarshal(raw, c); err != nil {
		return err
	}
	s.sessions.Timeouts = websession.Timeouts{Idling: int64(c.Idling), Rolling: int64(c.Rolling), Absolute: int64(c.Absolute)}
	if c.Remember {
		s.sessions.Timeouts = websession.Timeouts{Rolling: int64(c.RememberRolling), Absolute: int64(c.RememberAbsolute)}
	}
	return nil
}

func (s *Service) configureProvider(config schema.Object, key string) error {
	if s.o.Method == Basic {
		s.mapping = mapping{By: []string{"username"}, IgnoreCase: true}
		s.reportUnused(Basic, config)
		return nil
	}

	if s.o.Method == LDAP {
		s.reportUnused(LDAP, extract(config, unusedLDAPField))
	}
	if err := s.configureMapping(extract(config, mappingField)); err != nil {
		return err
	}
	s.reportUnused(s.o.Method, extract(config, proxyField))

	plugin := ldapauth.Advanced
	// Nothing is cached, so that a changed password or group applies to the next login.
	own := schema.Object{"header_type": "Basic", "consumer_optional": true, "cache_ttl": json.Number("0")}
	if s.o.Method == OIDC {
		plugin = openidconnect.AdminLogin(s.mapping.GroupsDelimiter)
		own = s.oidcFields(key)
		if config["scopes"] == nil {
			config["scopes"] = []any{"openid", "email"}
		}
		if config["client_id"] == nil {
			return errors.New("client_id: required field missing")
		}
		if config["tls_client_auth_cert_id"] != nil {
			return errors.New("tls_client_auth_cert_id: " + schema.MsgUnsupported)
		}
	}

	maps.Copy(config, own)
	raw, err := validate(plugin, config)
	if err != nil {
		return err
	}
	return s.provider.open(plugin, raw, &s.o)
}

// oidcFields returns the fields that make the plugin run the authorization code flow and nothing else.
func (s *Service) oidcFields(key string) schema.Object {
	var claim []any
	for _, name := range s.mapping.Claim {
		claim = append(claim, name)
	}
	return schema.Object{
		"auth_methods": []any{"authorization_code"}, "session_secret": key, "credential_claim": claim,
		"upstream_headers_claims": []any{"email_verified", "xms_edov"}, "upstream_headers_names": []any{headerEmailVerified, headerDomainVerified},
	}
}

func (s *Service) configureMapping(fields schema.Object) error {
	for name, older := range map[string]string{"admin_claim": "consumer_claim", "admin_by": "consumer_by"} {
		if fields[name] == nil {
			fields[name] = fields[older]
		}
		switch v := fields[name].(type) {
		case nil:
			delete(fields, name)
		case string:
			fields[name] = []any{v}
		}
	}

	raw, err := schema.EncodeJSON(fields)
	if err != nil {
		return err
	}
	s.mapping = mapping{Claim: []string{"email"}, By: []string{"username", "custom_id"}, IgnoreCase: s.o.Method == LDAP, AutoCreate: true}
	if err := json.Unmarshal(raw, &s.mapping); err != nil {
		return err
	}

	if s.mapping.RequireVerified && !slices.Equal(s.mapping.Claim, []string{"email"}) {
		return errors.New("admin_require_verified_email: requires admin_claim to be email")
	}
	for _, field := range s.mapping.By {
		if !slices.Contains([]string{"id", "username", "custom_id"}, field) {
			return fmt.Errorf("admin_by: got %q, expected id, username or custom_id", field)
		}
	}
	return nil
}

// extract moves the fields whose names match out of config.
func extract(config schema.Object, names *regexp.Regexp) schema.Object {
	out := schema.Object{}
	for name, value := range config {
		if names.MatchString(name) {
			out[name] = value
			delete(config, name)
		}
	}
	return out
}

func (s *Service) reportUnused(plugin string, fields schema.Object) {
	if len(fields) > 0 {
		s.o.Logger.Warn("ignored "+plugin+" fields that have no effect on admin logins", "fields", strings.Join(slices.Sorted(maps.Keys(fields)), ", "))
	}
}

// validate checks a config against a plugin's schema, and returns it with the defaults.
func validate(p *pdk.Plugin, config schema.Object) ([]byte, error) {
	kind := entity.Plugins(func(string) (*schema.Schema, bool) { return p.Schema, true }, nil)
	plugin, err := kind.Schema.Process(schema.Object{"name": p.Name, "config": config}, schema.Insert, nil)
	if err != nil {
		return nil, err
	}
	p.Schema.ReplaceReferences(plugin, func(reference string) string {
		err = fmt.Errorf("%s: only the whole setting can be a vault reference", reference)
		return reference
	})
	if err != nil {
		return nil, err
	}
	return schema.EncodeJSON(plugin["config"])
}

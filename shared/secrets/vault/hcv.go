package vault

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/sluice-gateway/sluice/shared/base/pemdata"
	"github.com/sluice-gateway/sluice/shared/dial"
	"github.com/sluice-gateway/sluice/shared/schema"
)

type hcvConfig struct {
	Protocol      string `json:"protocol"`
	Host          string `json:"host"`
	Port          int    `json:"port"`
	Verify        bool   `json:"ssl_verify"`
	Namespace     string `json:"namespace"`
	AuthMethod    string `json:"auth_method"`
	Token         string `json:"token"`
	KubeRole      string `json:"kube_role"`
	KubePath      string `json:"kube_auth_path"`
	KubeTokenFile string `json:"kube_api_token_file"`
	AppRolePath   string `json:"approle_auth_path"`
	RoleID        string `json:"approle_role_id"`
	SecretID      string `json:"approle_secret_id"`
	SecretIDFile  string `json:"approle_secret_id_file"`
	Wrapped       bool   `json:"approle_response_wrapping"`
	CertRole      string `json:"cert_auth_role_name"`
	Cert          string `json:"cert_auth_cert"`
	CertKey       string `json:"cert_auth_cert_key"`
	JWTRole       string `json:"jwt_role"`
	OAuth2Role    string `json:"oauth2_role_name"`
	TokenEndpoint string `json:"oauth2_token_endpoint"`
	ClientID      string `json:"oauth2_client_id"`
	ClientSecret  string `json:"oauth2_client_secret"`
	Audiences     string `json:"oauth2_audiences"`
}

// hcv reads from HashiCorp Vault. With kv v1 it can read from any secrets engine.
type hcv struct {
	hcvConfig
	http   *http.Client
	client *api.Client
	now    func() time.Time
	// unwrapped is shared by all identities.
	unwrapped *unwrappedIDs
	// renewAt is when the token is renewed next; zero means never.
	renewAt time.Time
	// tokenExpires is when the token ends unless it is renewed; zero means never or unknown.
	tokenExpires time.Time
	// loginTTL is the TTL that the token had at the login.
	loginTTL time.Duration
	// hasLeases is set once a dynamic secret has been read.
	hasLeases bool
	// cacheLimit is how long the result of the last read may be cached; zero means no limit.
	cacheLimit time.Duration
	// leased is set if the last read created a dynamic secret.
	leased bool
}

func newHCV(v *Vaults, config []byte) (backend, error) {
	h := &hcv{hcvConfig: hcvConfig{Verify: true, AuthMethod: "token"}, now: v.o.Now, unwrapped: &v.unwrapped}
	err := json.Unmarshal(config, &h.hcvConfig)
	if err != nil {
		return nil, err
	}

	transport := dial.NewTransport(0)
	verification(h.Verify).Secure(transport, v.o.TrustedRoots)
	if h.AuthMethod == "cert" {
		pair, err := pemdata.KeyPair(h.Cert, h.CertKey)
		if err != nil {
			return nil, fmt.Errorf("cert_auth_cert: %w", err)
		}
		transport.TLSClientConfig.Certificates = []tls.Certificate{pair}
	}

	transport.IdleConnTimeout = time.Minute
	h.http = classifying(dial.NewClient(verification(h.Verify).Transport(transport), 0))
	h.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse } // the Vault client follows a standby's redirect itself
	address := h.Protocol + "://" + net.JoinHostPort(strings.Trim(h.Host, "[]"), strconv.Itoa(h.Port))
	if h.client, err = api.NewClient(&api.Config{Address: address, HttpClient: h.http}); err != nil { //nolint:forbidigo // uses a client from package dial
		return nil, err
	}

	// Discard the token, headers and response wrapping that the library takes from VAULT_* environment
	// variables. They are not part of this vault's config.
	h.client.SetWrappingLookupFunc(func(_, _ string) string { return "" })
	h.client.ClearToken()
	h.client.SetHeaders(http.Header{api.RequestHeaderName: {"true"}})
	if h.Namespace != "" {
		h.client.SetNamespace(h.Namespace)
	}
	return h, nil
}

func (h *hcv) read(ctx context.Context, r schema.Reference, config []byte) (string, error) {
	var engine struct{ Mount, KV string }
	if err := json.Unmarshal(config, &engine); err != nil {
		return "", err
	}
	if slices.Contains(strings.Split(r.Resource, "/"), "..") {
		return "", invalidReference(`the path of a secret must not contain ".."`)
	}

	secretPath := path.Join(engine.Mount, r.Resource)
	query := url.Values{}
	if engine.KV == "v2" {
		secretPath = path.Join(engine.Mount, "data", r.Resource)
		query.Set("version", strconv.Itoa(r.Version))
	}

	h.replaceEndingToken(ctx)
	secret, err := h.get(ctx, secretPath, query)
	if err != nil {
		return "", oneLine(err)
	}
	if secret != nil && secret.Data == nil && engine.KV != "v2" && len(secret.Warnings) > 0 {
		return "", fmt.Errorf("%w (check config.kv: %s)", ErrNotFound, secret.Warnings[0])
	}

	var fields map[string]any
	if secret != nil {
		fields = secret.Data
		h.cacheLimit = h.refreshAfter(secret)
		h.leased = secret.LeaseID != ""
	}
	if engine.KV == "v2" {
		fields, _ = fields["data"].(map[string]any)
	}
	if fields == nil {
		return "", ErrNotFound
	}
	text, err := json.Marshal(fields)
	return string(text), err
}

// get reads a path. It logs in first if there is no token, or if Vault no longer accepts it.
func (h *hcv) get(ctx context.Context, secretPath string, query url.Values) (*api.Secret, error) {
	denied := ""
	if h.client.Token() != "" {
		secret, err := h.client.Logical().ReadWithDataWithContext(ctx, secretPath, query)
		if !isForbidden(err) {
			return secret, err
		}
		// A policy that denies the path also gives 403, so check whether the token is still valid. A
		// needless login would create a token in Vault at every retry. With a single-use secret ID it
		// would also fail, making all other secrets unreadable.
		lookup, _ := watchResponses(ctx) // its response is not the outcome of the read
		if _, invalid := h.client.Auth().Token().LookupSelfWithContext(lookup); !isForbidden(invalid) {
			return nil, err
		}
		denied = "permission denied, or the token has expired; "
	}

	if err := h.login(ctx); err != nil {
		return nil, fmt.Errorf("%slog in to Vault with auth_method %s: %w", denied, h.AuthMethod, oneLine(err))
	}
	return h.client.Logical().ReadWithDataWithContext(ctx, secretPath, query)
}

func isForbidden(err error) bool {
	response, ok := errors.AsType[*api.ResponseError](err)
	return ok && response.StatusCode == http.StatusForbidden
}

// oneLine replaces the library's error for a Vault response, which spans several lines.
func oneLine(err error) error {
	if r, ok := errors.AsType[*api.ResponseError](err); ok {
		return fmt.Errorf("%s %s: status %d: %s", r.HTTPMethod, r.URL, r.StatusCode, strings.Join(strings.Fields(strings.Join(r.Errors, "; ")), " "))
	}
	return err
}

package acme

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"
)

// defaultJWT is where Kubernetes puts the token of a pod's service account.
const defaultJWT = "/var/run/secrets/kubernetes.io/serviceaccount/token" //nolint:gosec // a path

// vaultStorage keeps values as secrets of HashiCorp's Vault (KV version 2), as Kong does.
type vaultStorage struct {
	*rest
	data, metadata string
}

func newVault(ctx context.Context, r *remote, roots *x509.CertPool) (storage, error) {
	mount, folder, _ := strings.Cut(strings.TrimPrefix(r.folder(), "/"), "/")
	v := &vaultStorage{newREST(storageVault, r, 8200, r.TLSVerify, roots), "/v1/" + mount + "/data/" + folder, "/v1/" + mount + "/metadata/" + folder}
	token := r.Token
	if r.AuthMethod == "kubernetes" {
		var err error
		if token, err = v.login(ctx, r); err != nil {
			v.close()
			return nil, err
		}
	}
	if token != "" {
		v.header.Set("X-Vault-Token", token)
	}
	return v, nil
}

// login returns the token for a service account of Kubernetes.
func (v *vaultStorage) login(ctx context.Context, r *remote) (string, error) {
	file, method := r.JWTPath, strings.Trim(r.AuthPath, "/")
	if file == "" {
		file = defaultJWT
	}
	if method == "" {
		method = "kubernetes"
	}
	jwt, err := os.ReadFile(file) //nolint:gosec // the operator's path
	if err != nil {
		return "", fmt.Errorf("vault: log in: %w", err)
	}
	var answer struct {
		Auth struct {
			ClientToken string `json:"client_token"`
		} `json:"auth"`
	}
	path := "/v1/auth/" + strings.ReplaceAll(url.PathEscape(method), "%2F", "/") + "/login"
	if _, err := v.ask(ctx, http.MethodPost, path, map[string]any{"role": r.AuthRole, "jwt": strings.TrimSpace(string(jwt))}, &answer); err != nil {
		return "", fmt.Errorf("log in: %w", err)
	}
	if answer.Auth.ClientToken == "" {
		return "", errors.New("vault: log in: the response has no token")
	}
	return answer.Auth.ClientToken, nil
}

// ask sends a request and decodes the answer, found is false when there is none.
func (v *vaultStorage) ask(ctx context.Context, method, path string, question, into any) (found bool, err error) {
	var body []byte
	if question != nil {
		if body, err = json.Marshal(question); err != nil {
			return false, fmt.Errorf("vault: %w", err)
		}
	}
	answer, found, err := v.call(ctx, method, path, body)
	if !found || err != nil {
		return false, err
	}
	if err := json.Unmarshal(answer, into); err != nil {
		return false, fmt.Errorf("vault: decode response: %w", err)
	}
	return true, nil
}

// find returns a value, "" for none, and the version that the next one must replace.
func (v *vaultStorage) find(ctx context.Context, key string) (value string, version int, err error) {
	var answer struct {
		Data struct {
			Data     struct{ Value string }
			Metadata struct{ Version int }
		}
	}
	body, found, err := v.call(ctx, http.MethodGet, v.data+keyIn(key), nil)
	if err != nil {
		return "", 0, err
	}
	// What was deleted or has ended is 404, and still has a version.
	if err := json.Unmarshal(body, &answer); err != nil && found {
		return "", 0, fmt.Errorf("vault: decode response: %w", err)
	}
	return answer.Data.Data.Value, answer.Data.Metadata.Version, nil
}

func (v *vaultStorage) get(ctx context.Context, key string) (string, error) {
	value, _, err := v.find(ctx, key)
	return value, err
}

func (v *vaultStorage) put(ctx context.Context, key, value string, ttl time.Duration, options map[string]any) error {
	var answer struct{}
	if ttl > 0 {
		life := map[string]any{"delete_version_after": fmt.Sprintf("%ds", max(1, int(ttl/time.Second)))}
		if _, err := v.ask(ctx, http.MethodPost, v.metadata+keyIn(key), life, &answer); err != nil {
			return err
		}
	}
	secret := map[string]any{"data": map[string]any{"value": value}}
	if options != nil {
		secret["options"] = options
	}
	found, err := v.ask(ctx, http.MethodPost, v.data+keyIn(key), secret, &answer)
	if err == nil && !found {
		err = errors.New("vault: nothing is mounted at kv_path")
	}
	return err
}

func (v *vaultStorage) set(ctx context.Context, key, value string, ttl time.Duration) error {
	return v.put(ctx, key, value, ttl, nil)
}

func (v *vaultStorage) add(ctx context.Context, key, value string, ttl time.Duration) error {
	before, version, err := v.find(ctx, key)
	if err != nil {
		return err
	}
	if before != "" {
		return errExists
	}
	err = v.put(ctx, key, value, ttl, map[string]any{"cas": version})
	if err != nil && strings.Contains(err.Error(), "check-and-set") {
		return errExists
	}
	return err
}

func (v *vaultStorage) remove(ctx context.Context, key string) error {
	_, _, err := v.call(ctx, http.MethodDelete, v.metadata+keyIn(key), nil)
	return err
}

func (v *vaultStorage) list(ctx context.Context, prefix string) ([]string, error) {
	var answer struct{ Data struct{ Keys []string } }
	_, err := v.ask(ctx, "LIST", v.metadata, nil, &answer)
	return below(answer.Data.Keys, prefix), err
}

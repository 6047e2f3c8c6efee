package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/argon2"
)

const (
	password = "correct horse"
	// realUsers is the number of users whose password hashes have the default cost.
	realUsers = 100
)

// passwordHeader returns the credentials of the user with a name and a number.
func passwordHeader(scheme, name string, n int) string {
	return "Authorization: " + scheme + " " + base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%s%d:%s", name, n, password))
}

// basicAuthConfig has the users real0, real1, ... and other0, other1, ... The others have the cheapest
// Argon2id hash, because their logins would take hours at the default cost.
func (t *trial) basicAuthConfig(others int) string {
	consumers := hashedUsers("real", realUsers, 7168, 5)
	if others > 0 {
		consumers += "," + hashedUsers("other", others, 8, 1)
	}

	c := pluginCase{config: `{"name":"basic-auth"}`, entities: `"consumers":[` + consumers + `]`}
	return c.declarativeConfig(t.stack)
}

// hashedUsers returns consumers whose Argon2id hashes take the given KiB and passes.
func hashedUsers(name string, count int, memory, passes uint32) string {
	salt := []byte("sluice-benchmark")
	key := argon2.IDKey([]byte(password), salt, passes, memory, 1, 32)
	text := base64.RawStdEncoding.EncodeToString
	hash := fmt.Sprintf("$argon2id$v=19$m=%d,t=%d,p=1$%s$%s", memory, passes, text(salt), text(key))

	const consumer = `{"username":"%[1]s$ITEM","basicauth_credentials":[{"username":"%[1]s$ITEM","password":%[2]q}]}`
	return repeatItem(fmt.Sprintf(consumer, name, hash), count)
}

func (t *trial) returningUsers(ctx context.Context) (string, error) {
	if err := t.startNode(ctx, t.basicAuthConfig(t.o.users), http.StatusUnauthorized); err != nil {
		return "", err
	}
	logIn := func(name string, users, clients int) (each time.Duration, err error) {
		began := time.Now()
		err = sendEach(users, clients, func(n int) error { return t.client.sendWith(ctx, passwordHeader("Basic", name, n)) })
		return (time.Since(began) / time.Duration(users)).Round(time.Microsecond), err
	}

	first, err := logIn("real", realUsers, 1)
	if err != nil {
		return "", err
	}
	if _, err := logIn("other", t.o.users, 16); err != nil {
		return "", err
	}
	again, err := logIn("real", realUsers, 1)
	return fmt.Sprintf("a login takes %v at first, and %v after %d others", first, again, t.o.users), err
}

func (t *trial) coldLogins(ctx context.Context) (string, error) {
	if err := t.startNode(ctx, t.basicAuthConfig(0), http.StatusUnauthorized); err != nil {
		return "", err
	}
	return t.countRefused(ctx, 2500, time.Second/500, func(n int) string { return passwordHeader("Basic", "real", n%realUsers) })
}

func (t *trial) sharedBind(ctx context.Context) (string, error) {
	closeLDAP, err := t.startLDAP(ctx, time.Second)
	if err != nil {
		return "", err
	}
	defer closeLDAP()

	host, port, _ := net.SplitHostPort(t.ldap)
	plugin := `{"name":"ldap-auth","config":{"ldap_host":"` + host + `","ldap_port":` + port + `,"base_dn":"dc=test","attribute":"cn"}}`
	if err := t.startNode(ctx, t.withPlugins(plugin), http.StatusUnauthorized); err != nil {
		return "", err
	}
	return t.countRefused(ctx, 900, 0, func(int) string { return passwordHeader("LDAP", "user", 0) })
}

// countRefused starts a request at each interval, without waiting for the earlier ones.
func (t *trial) countRefused(ctx context.Context, requests int, interval time.Duration, header func(n int) string) (string, error) {
	var refused atomic.Int64
	err := sendEach(requests, requests, func(n int) error {
		time.Sleep(time.Duration(n) * interval)
		err := t.client.sendWith(ctx, header(n))
		if errors.Is(err, errResponse) {
			refused.Add(1)
			return nil
		}
		return err
	})
	return fmt.Sprintf("%d of %d requests refused", refused.Load(), requests), err
}

func (t *trial) introspection(ctx context.Context) (string, error) {
	groups := repeatItem(`"/departments/engineering/team-$ITEM"`, 32)
	provider := &mockServer{response: `{"active":true,"sub":"someone","client_id":"shop","scope":"orders:read","groups":[` + groups + `]}`}
	url := t.serve(provider)
	plugin := `{"name":"oauth2-introspection","config":{"introspection_url":"` + url + `","authorization_value":"x","ttl":3600}}`
	if err := t.startNode(ctx, t.withPlugins(plugin), http.StatusUnauthorized); err != nil {
		return "", err
	}

	send := func(n int) error { return t.client.sendWith(ctx, fmt.Sprintf("Authorization: Bearer %01200d", n)) }
	for range 2 {
		provider.calls.Store(0)
		if err := sendEach(t.o.users, 16, send); err != nil {
			return "", err
		}
	}
	return fmt.Sprintf("%d of %d repeated tokens call the provider", provider.calls.Load(), t.o.users), nil
}

func (t *trial) authBursts(ctx context.Context) (string, error) {
	const bursts, size = 20, 250
	auth := &mockServer{delay: 50 * time.Millisecond}
	upstream := &mockServer{delay: auth.delay, response: t.responseBody}
	t.upstream = strings.TrimPrefix(t.serve(upstream), "http://")
	plugin := `{"name":"forward-auth","config":{"url":"` + t.serve(auth) + `"}}`
	if err := t.startNode(ctx, t.withPlugins(plugin), http.StatusOK); err != nil {
		return "", err
	}

	for range bursts {
		if err := sendEach(size, size, func(int) error { return t.client.send(ctx) }); err != nil {
			return "", err
		}
	}

	reused := func(m *mockServer) int64 { return 100 - 100*m.connections.Load()/m.calls.Load() }
	return fmt.Sprintf("%d%% of the calls reuse a connection, and %d%% of the proxy's", reused(auth), reused(upstream)), nil
}

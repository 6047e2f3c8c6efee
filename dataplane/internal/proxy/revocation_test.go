package proxy_test

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	gojwt "github.com/golang-jwt/jwt/v5"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
)

// revocationLimit is the time within which a revoked stream must end.
const revocationLimit = 5 * time.Second

// idleEvents sends one event and then nothing. It responds to /login at once.
func idleEvents(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/login" {
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	_, _ = io.WriteString(w, "data: 1\n\n")
	w.(http.Flusher).Flush()
	<-r.Context().Done()
}

func TestWhatRevokesAStream(t *testing.T) {
	const (
		noConsumer = "access was revoked: the consumer was deleted"
		deleted    = "access was revoked: the credential was deleted"
		changed    = "access was revoked: the credential was changed"
		// An entity is written as its kind, its number and its fields, in which @N refers to the number N.
		alice   = `consumers 10 "username":"alice"`
		guest   = `consumers 11 "username":"guest"`
		key     = `keyauth_credentials 20 "consumer":@10,"key":"k"`
		issuer  = `jwt_secrets 21 "consumer":@10,"key":"iss","secret":"s"`
		login   = `basicauth_credentials 22 "consumer":@10,"username":"u","password":"p"`
		app     = `oauth2_credentials 23 "consumer":@10,"client_id":"c","client_secret":"s","name":"a"`
		token   = `oauth2_tokens 24 "credential":@23,"access_token":"t","expires_in":1`
		keyAuth = `"name":"key-auth"`
		jwt     = `"name":"jwt"`
		basic   = `"name":"basic-auth"`
		oauth2  = `"name":"oauth2","config":{"enable_client_credentials":true,"global_credentials":true}`
		orGuest = `,"config":{"anonymous":"guest"}`
	)

	signed, err := gojwt.NewWithClaims(gojwt.SigningMethodHS256, gojwt.MapClaims{"iss": "iss"}).SignedString([]byte("s"))
	if err != nil {
		t.Fatal(err)
	}

	type list = []string
	edit := func(entity string, pairs ...string) string { return strings.NewReplacer(pairs...).Replace(entity) }
	newIDs := func(entity string) string { return edit(entity, "10", "30", " 2", " 4") }
	lua := func(arguments string) string {
		return `"name":"pre-function","config":{"access":["kong.client.authenticate(` + arguments + `)"]}`
	}

	for name, c := range map[string]struct {
		plugins, before, after list
		want                   string
	}{
		"same snapshot":        {list{keyAuth}, list{alice, key}, list{alice, key}, ""},
		"other IDs":            {list{keyAuth}, list{alice, key}, list{newIDs(alice), newIDs(key)}, ""},
		"name and tags":        {list{keyAuth}, list{alice, key}, list{edit(alice, "alice", "al"), key + `,"tags":["a"]`}, ""},
		"key deleted":          {list{keyAuth}, list{alice, key}, list{alice}, deleted},
		"setting off":          {list{keyAuth}, list{alice, key}, nil, ""},
		"consumer deleted":     {list{keyAuth}, list{alice, key}, nil, noConsumer},
		"key changed":          {list{keyAuth}, list{alice, key}, list{alice, edit(key, `"k"`, `"l"`)}, changed},
		"key moved":            {list{keyAuth}, list{alice, key}, list{alice, guest, edit(key, "@10", "@11")}, changed},
		"key expired":          {list{keyAuth}, list{alice, key + `,"ttl":2`}, list{alice}, ""},
		"key deleted early":    {list{keyAuth}, list{alice, key + `,"ttl":99`}, list{alice}, deleted},
		"first of two":         {list{jwt, keyAuth}, list{alice, issuer, key}, list{alice, key}, deleted},
		"second of two":        {list{jwt, keyAuth}, list{alice, issuer, key}, list{alice, issuer}, deleted},
		"anonymous, unused":    {list{jwt + orGuest, keyAuth + orGuest}, list{alice, guest, key}, list{alice, key}, ""},
		"anonymous":            {list{keyAuth + orGuest}, list{guest}, nil, noConsumer},
		"jwt secret":           {list{jwt}, list{alice, issuer}, list{alice, edit(issuer, `"s"`, `"t"`)}, changed},
		"other salt":           {list{basic}, list{alice, login}, list{newIDs(alice), newIDs(login)}, ""},
		"other password":       {list{basic}, list{alice, login}, list{alice, edit(login, `"p"`, `"q"`)}, changed},
		"application renamed":  {list{oauth2}, list{alice, app, token}, list{alice, edit(app, `"a"`, `"b"`), token}, ""},
		"token deleted":        {list{oauth2}, list{alice, app, token}, list{alice, app}, changed},
		"token expired":        {list{oauth2}, list{alice, app, token + `,"ttl":2`}, list{alice, app}, ""},
		"session":              {list{keyAuth + orGuest, `"name":"session"`}, list{alice, guest, key}, list{alice, guest}, deleted},
		"Lua, stored consumer": {list{lua("{id='" + numberedID(10) + "'}")}, list{alice}, nil, noConsumer},
		"Lua, then a key":      {list{lua("{id='" + numberedID(11) + "'}"), keyAuth}, list{alice, guest, key}, list{alice, key}, noConsumer},
		"Lua, made up":         {list{lua("{username='alice'},{id='x'}")}, list{alice}, nil, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				recent := requestlog.New(100)
				g := newGateway(t, func(o *proxy.Options) {
					o.Recent = recent
					o.KeepRevoked = name == "setting off"
				})
				route := []config.Change{g.put("services", 1, `"url":%q`, testServer(t, idleEvents)), g.put("routes", 1, `"paths":["/"],"service":1`)}
				for i, plugin := range c.plugins {
					route = append(route, g.put("plugins", i+1, "%s", plugin))
				}
				g.serve(append(route, g.parseEntities(c.before)...)...)

				header := "Apikey: k\r\nProxy-Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("u:p"))
				if name == "session" {
					header, _, _ = strings.Cut("Cookie: "+g.get("/login", header).Header.Get("Set-Cookie"), ";")
				}
				nc := g.dialAndSend("GET /?access_token=t&jwt="+signed+" HTTP/1.1\r\nHost: h\r\n"+header+"\r\n\r\n", time.Minute)
				defer func() { _ = nc.Close() }()
				resp, err := http.ReadResponse(bufio.NewReader(nc), nil)
				if err != nil || resp.StatusCode != http.StatusOK {
					t.Fatalf("response %v, error %v", resp, err)
				}
				defer func() { _ = resp.Body.Close() }()
				defer time.Sleep(time.Minute) // read_timeout ends a stream that stays open

				time.Sleep(10 * time.Second)
				g.serve(g.parseEntities(c.after)...) // also deletes the route and its plugins
				_ = nc.SetDeadline(time.Now().Add(revocationLimit))
				body, err := io.ReadAll(resp.Body)
				synctest.Wait()

				reason := ""
				for _, r := range recent.Find(&requestlog.Query{Limit: 1}) {
					reason = r.Reason
				}
				if string(body) != "data: 1\n\n" || (err == nil) != (c.want != "") || reason != c.want {
					t.Errorf("body %q, error %v, reason %q; want the reason %q", body, err, reason, c.want)
				}
			})
		})
	}
}

// A stream follows edits of its token's lifetime: an operator's deletion ends it, and the deletion for age does not.
func TestStreamOfAnEditedToken(t *testing.T) {
	const token = `oauth2_tokens 24 "credential":@23,"access_token":"t","expires_in":%d,"ttl":%d`
	for name, c := range map[string]struct {
		before, after, ttl int
		ends               bool
	}{
		"raised":               {60, 86400, 86700, true},
		"lowered":              {86400, 1, 86700, true},
		"lowered with its ttl": {86400, 60, 360, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newGateway(t, nil)
				g.serve(g.put("services", 1, `"url":%q,"read_timeout":600000`, testServer(t, idleEvents)), g.put("routes", 1, `"paths":["/"],"service":1`))
				g.apply(g.parseEntities([]string{
					`plugins 1 "name":"oauth2","config":{"enable_client_credentials":true,"global_credentials":true}`,
					`consumers 10 "username":"alice"`,
					`oauth2_credentials 23 "consumer":@10,"client_id":"c","client_secret":"s","name":"a"`,
					fmt.Sprintf(token, c.before, c.before+300),
				})...)

				nc := g.dialAndSend("GET /?access_token=t HTTP/1.1\r\nHost: h\r\n\r\n", time.Hour)
				defer func() { _ = nc.Close() }()
				resp, err := http.ReadResponse(bufio.NewReader(nc), nil)
				if err != nil || resp.StatusCode != http.StatusOK {
					t.Fatalf("response %v, error %v", resp, err)
				}
				defer func() { _ = resp.Body.Close() }()
				defer time.Sleep(10 * time.Minute) // read_timeout ends a stream that stays open

				time.Sleep(10 * time.Second)
				g.apply(g.parseEntities([]string{fmt.Sprintf(token, c.after, c.ttl)})...)
				time.Sleep(6 * time.Minute)
				g.apply(config.Change{Op: config.Delete, Kind: "oauth2_tokens", ID: numberedID(24)})
				time.Sleep(10 * time.Second)
				g.apply(g.put("consumers", 11, `"username":"bob"`))

				_ = nc.SetDeadline(time.Now().Add(revocationLimit))
				if _, err := io.ReadAll(resp.Body); (err == nil) != c.ends {
					t.Errorf("reading the stream: error %v; want it to have ended: %t", err, c.ends)
				}
			})
		})
	}
}

func (g *gateway) parseEntities(entities []string) (changes []config.Change) {
	g.t.Helper()
	for _, text := range entities {
		var kind string
		var number int
		if _, err := fmt.Sscan(text, &kind, &number); err != nil {
			g.t.Fatal(err)
		}
		fields := strings.SplitN(text, " ", 3)[2]
		for n := 10; n < 50; n++ {
			fields = strings.ReplaceAll(fields, fmt.Sprint("@", n), fmt.Sprintf(`{"id":%q}`, numberedID(n)))
		}
		changes = append(changes, g.put(kind, number, "%s", fields))
	}
	return changes
}

// serveWithKeys serves the given entities with key-auth and the keys "kept" and "revoked". It returns a
// function that deletes the second key.
func (g *gateway) serveWithKeys(changes ...config.Change) (revoke func()) {
	g.t.Helper()
	g.serve(append(changes, g.parseEntities([]string{
		`plugins 10 "name":"key-auth"`,
		`consumers 11 "username":"alice"`,
		`keyauth_credentials 12 "consumer":@11,"key":"kept"`,
		`keyauth_credentials 13 "consumer":@11,"key":"revoked"`,
	})...)...)
	return func() { g.apply(config.Change{Op: config.Delete, Kind: "keyauth_credentials", ID: numberedID(13)}) }
}

// Wherever the revocation falls in a message, the client gets the rest of that message and no more.
func TestRevokedStreamFinishesItsMessage(t *testing.T) {
	text := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	for _, c := range []struct{ contentType, message, ending string }{
		{"text/event-stream", "a\n:\nb\n\n", ""},
		{"text/event-stream", "a\r\nb\r\r", ""},
		{"text/event-stream", ":a\n", ""},
		{"application/grpc-web", shortGRPCMessage, revokedGRPCWebFrame},
		{"application/grpc-web-text", text(shortGRPCMessage), text(revokedGRPCWebFrame)},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newGateway(t, nil)
			for split := 1; split <= len(c.message); split++ {
				url := testServer(t, func(w http.ResponseWriter, _ *http.Request) {
					w.Header().Set("Content-Type", c.contentType)
					_, _ = io.WriteString(w, c.message[:split])
					w.(http.Flusher).Flush()
					time.Sleep(time.Second)
					_, _ = io.WriteString(w, c.message[split:]+c.message)
				})
				time.AfterFunc(time.Millisecond, g.serveWithKeys(g.put("services", 1, `"url":%q`, url), g.put("routes", 1, `"paths":["/"],"service":1`)))
				r := g.get("/", "Apikey: revoked", "Content-Type: "+c.contentType)
				if want := c.message + c.ending; r.body != want || r.err != nil {
					t.Errorf("revoked after %d bytes: body %q, error %v; want %q", split, r.body, r.err, want)
				}
			}
		})
	}
}

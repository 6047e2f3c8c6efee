package session

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/fingerprint"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/secrets/websession"
)

const (
	// maxCookie is the size of the largest cookie that browsers accept, in bytes.
	maxCookie = 4096
	// maxCookies bounds the session and remember cookies together, so that they fit in the Cookie header of
	// 8 KiB that the gateway reads, with room for others.
	maxCookies = 7 << 10
	// writeTimeout bounds how long a client waits for the control plane.
	writeTimeout = 5 * time.Second
)

var errCookieTooLarge = errors.New("the session is too large for a cookie; use storage kong")

// sessionData is the content of a session.
type sessionData struct {
	websession.Session
	Consumer   string   `json:"u,omitempty"`
	Credential string   `json:"c,omitempty"`
	Groups     []string `json:"g,omitzero"` // an empty list differs from none
	// Authority is the credential's Authority.
	Authority string `json:"y,omitempty"`
	// Label is the caller's name for logs, unless that is the consumer's username.
	Label string `json:"l,omitempty"`
	// Fingerprint is the credential's fingerprint at login.
	Fingerprint string `json:"f,omitempty"`
	// Kept is nil if no claims were named at login.
	Kept *keptClaims `json:"k,omitempty"`
}

// maxLabel is the length in bytes of the longest Label. With a longer one, logs name the consumer, and the cookie stays small.
const maxLabel = 128

// isRevoked reports whether the credential that started the session was deleted or its secret changed.
func (s *sessionData) isRevoked(view pdk.View) bool {
	return s.Fingerprint != "" && s.Fingerprint != fingerprint.Find(view, s.Credential)
}

// cookieStore manages the session cookie or the remember cookie: its name, attributes, timeouts and
// session storage.
type cookieStore struct {
	name     string
	timeouts websession.Timeouts
	// attributes is the suffix of the Set-Cookie value.
	// persistent is set for a cookie that outlives the browser session.
	attributes string
	persistent bool
	cipher     *websession.Cipher
	// bind lists the request properties that a cookie is bound to.
	bind []string
	// control stores sessions in the control plane. If it is nil, they are stored in the cookie.
	control  pdk.Control
	staleTTL int64
	// storeMetadata stores the audience and subject unencrypted.
	// hashSubject stores a hash of the subject instead of the subject itself.
	storeMetadata, hashSubject bool
}

// decryptCookie decrypts the cookie. It returns nil if the cookie is missing or not authentic.
func (c *cookieStore) decryptCookie(x *pdk.Exchange) *sessionData {
	text := websession.Cookie(&x.Request.Header, c.name)
	if text == "" {
		return nil
	}
	s := new(sessionData)
	if !c.cipher.OpenJSON(text, c.cipherContext(x), s) {
		return nil
	}
	return s
}

func (c *cookieStore) cipherContext(x *pdk.Exchange) string {
	return c.name + websession.Binding(x, c.bind)
}

// load returns the request's valid session, or nil. refusal says why the cookie was rejected. It is "" if there
// is no cookie.
func (c *cookieStore) load(x *pdk.Exchange, audience string, now int64) (s *sessionData, refusal string) {
	s = c.decryptCookie(x)
	if s == nil && websession.Cookie(&x.Request.Header, c.name) == "" {
		return nil, ""
	}
	if s == nil {
		return nil, "the cookie cannot be decrypted: it is damaged, or was issued with another secret or other values of bind"
	}

	if c.control != nil {
		stored := c.findStoredSession(x, s.ID)
		if stored == nil {
			return nil, "the cookie's session is not stored: it has expired or was deleted"
		}
		if !c.cipher.OpenJSON(stored.Data, s.ID, s) {
			return nil, "the stored session cannot be decrypted with secret"
		}
	}

	if s.Audience != audience {
		return nil, reason.Format(&x.Text, "the session's audience is %v, but audience is %v", s.Audience, audience)
	}
	if s.Expired(c.timeouts, now) {
		return nil, reason.Format(&x.Text, "the session has timed out: it began %v ago", reason.Seconds(now-s.Created))
	}
	return s, ""
}

func (c *cookieStore) findStoredSession(x *pdk.Exchange, id string) *storedSession {
	s, _ := x.View.ByKey(sessionsKind, "session_id", id).(*storedSession)
	if s == nil {
		return nil
	}
	if s.ExpiresAt > 0 && float64(x.Start.UnixMilli()) >= s.ExpiresAt*1000 {
		return nil
	}
	return s
}

// save stores a session and returns its Set-Cookie value. old is the ID of the session that it
// replaces, or "".
func (c *cookieStore) save(x *pdk.Exchange, s *sessionData, old string, now int64) (string, error) {
	value := ""
	if c.control == nil {
		value = c.cipher.SealJSON(s, c.cipherContext(x))
	} else {
		value = c.cipher.SealJSON(websession.Session{ID: s.ID}, c.cipherContext(x))
		if err := c.write(x, s, old, now); err != nil {
			return "", err
		}
	}

	line := c.name + "=" + value + c.attributes
	if c.persistent {
		if n, expires := s.Remaining(c.timeouts, now); expires {
			line += websession.Persistent(now, n)
		}
	}
	if len(line) > maxCookie {
		return "", errCookieTooLarge
	}
	return line, nil
}

// write stores a session in the control plane.
func (c *cookieStore) write(x *pdk.Exchange, s *sessionData, old string, now int64) error {
	body, ttl := c.entityBody(s, now)
	if ttl == 0 {
		return nil // already expired
	}
	writes := []pdk.EntityWrite{{Op: pdk.WriteInsert, Kind: sessionsKind.Kind(), Body: body}}
	if previous := c.findStoredSession(x, old); old != "" && previous != nil {
		w := pdk.EntityWrite{Op: pdk.WriteUpdate, Kind: sessionsKind.Kind(), ID: previous.ID}
		if c.staleTTL > 0 {
			w.Body = mustEncodeJSON(schema.Object{"expires": now + c.staleTTL, "ttl": c.staleTTL})
		} else {
			w.Op = pdk.WriteDelete
		}
		writes = append(writes, w)
	}
	return c.applyWrites(context.Background(), writes...)
}

// entityBody encodes a session as a sessions entity and returns its TTL in seconds; -1 means no expiry.
func (c *cookieStore) entityBody(s *sessionData, now int64) (body []byte, ttl int64) {
	o := schema.Object{"session_id": s.ID, "data": c.cipher.SealJSON(s, s.ID)}
	if c.storeMetadata {
		o["audience"] = s.Audience
		o["subject"] = s.Subject
		if c.hashSubject {
			sum := sha256.Sum256([]byte(s.Subject))
			o["subject"] = base64.RawURLEncoding.EncodeToString(sum[:])
		}
	}
	ttl, expires := s.Remaining(c.timeouts, now)
	if expires {
		o["ttl"] = ttl
		o["expires"] = now + ttl
	} else {
		ttl = -1
	}
	return mustEncodeJSON(o), ttl
}

func mustEncodeJSON(o schema.Object) []byte {
	b, err := schema.EncodeJSON(o)
	if err != nil {
		panic(err) // unreachable: o holds only strings and numbers
	}
	return b
}

func (c *cookieStore) applyWrites(ctx context.Context, writes ...pdk.EntityWrite) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	if err := c.control.Write(ctx, writes...); err != nil {
		return fmt.Errorf("store session: %w", err)
	}
	return nil
}

// remove deletes the stored session that the request's cookie refers to, even if it is no longer valid.
func (c *cookieStore) remove(x *pdk.Exchange) error {
	if c.control == nil {
		return nil
	}
	s := c.decryptCookie(x)
	if s == nil {
		return nil
	}
	stored := c.findStoredSession(x, s.ID)
	if stored == nil {
		return nil
	}
	err := c.applyWrites(context.Background(), pdk.EntityWrite{Op: pdk.WriteDelete, Kind: sessionsKind.Kind(), ID: stored.ID})
	if errors.Is(err, pdk.ErrWriteNotFound) {
		return nil
	}
	return err
}

// expiredCookie returns the Set-Cookie value that deletes the cookie.
func (c *cookieStore) expiredCookie() string {
	return c.name + "=" + c.attributes + websession.Expired
}

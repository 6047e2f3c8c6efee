package oauth2

import (
	"time"

	"github.com/sluice-gateway/sluice/shared/schema"
)

const (
	// expiredTokenTime is how long a token without a refresh token is kept after its expiry. Meanwhile, a refusal's
	// reason says that it has expired. Deleting the token in the first half of this time ends its open streams. The
	// second half leaves room for clock skew; see isDueForDeletion.
	expiredTokenTime = 5 * time.Minute
	// ttlRounding covers the fractions of a second that created_at and a response's ttl drop.
	ttlRounding = 2 * time.Second
	// maxTTL is the longest time to live of an entity, in seconds.
	maxTTL = 100_000_000
)

// tokenTTL returns the seconds after which a token is deleted, or 0 for never.
func (p *plugin) tokenTTL(expires int64, refreshable bool) int64 {
	configured := int64(p.RefreshTokenTTL)
	if expires <= 0 {
		return 0
	}
	if refreshable {
		return configured
	}

	useful := min(expires+int64(expiredTokenTime.Seconds()), maxTTL)
	if configured > 0 {
		return min(configured, useful)
	}
	if expires >= maxTTL {
		return 0
	}
	return useful
}

// postponeDeletion keeps a prolonged token for as long as tokenTTL keeps a new one. It applies to a token that was to
// outlast its expiry, unless the write gives another ttl or expires_at.
//
// A deletion never moves earlier. An operator who expires a leaked token and then deletes it means to end its streams, and
// nodes would take that deletion for one of age; see isDueForDeletion.
func postponeDeletion(o schema.Object, _ schema.Op, stored schema.Object) error {
	oldExpiry := expiryOf(stored)
	oldDeletion, _ := schema.Expiry(stored)
	outlastsExpiry := !oldExpiry.IsZero() && oldDeletion.Sub(oldExpiry) >= expiredTokenTime-ttlRounding
	expiry := expiryOf(o)
	if stored["refresh_token"] != nil || !outlastsExpiry || expiry.Equal(oldExpiry) || !repeatsDeletion(o, stored) {
		return nil
	}

	if expiry.IsZero() {
		delete(o, schema.ExpiresAt)
		return nil
	}
	o[schema.ExpiresAt] = max(expiry.Add(expiredTokenTime).Unix(), oldDeletion.Unix())
	return nil
}

// expiryOf returns when a token expires. It is zero if that is never, or later than a ttl can be.
func expiryOf(token schema.Object) time.Time {
	created, _ := token["created_at"].(int64)
	seconds, _ := token["expires_in"].(int64)
	if seconds <= 0 || seconds >= maxTTL {
		return time.Time{}
	}
	return time.Unix(created+seconds, 0)
}

// repeatsDeletion reports whether a write keeps the stored time of deletion, or sends back a ttl that a read has shown.
// That ttl counts from the write, so it gives a later time, by at most the token's age.
func repeatsDeletion(o, stored schema.Object) bool {
	deletion, ok := schema.Expiry(o)
	oldDeletion, _ := schema.Expiry(stored)
	created, _ := stored["created_at"].(int64)
	age := max(time.Since(time.Unix(created, 0)), 0)

	delay := deletion.Sub(oldDeletion)
	return ok && delay >= -ttlRounding && delay <= age+ttlRounding
}

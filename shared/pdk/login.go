package pdk

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
)

// Login declares that an authentication config's verdict holds for the subrequests of the request that it
// admitted. Where an equal config applies to a subrequest, the host gives it the same caller and skips the
// access phase, which could not find a credential that it has hidden. A config whose verdict depends on the
// path or the method must not declare one.
type Login struct {
	// Reads names the headers and query arguments that can hold a credential. The access phase does run for a
	// subrequest that has its own value in one of them.
	Reads []string
	// Writes names the headers that the config sets or removes to describe the caller, besides those of
	// auth.Succeed. A subrequest gets its parent's values.
	Writes []string
	// Yields is set if the config leaves an authenticated request alone, as one with an anonymous consumer does.
	Yields bool
	// Key, if not "", is compared instead of the config. It is for a config with generated values that do not affect
	// the verdict; see [SharedKey].
	Key string
	// Covers, if not nil, reports whether the parent's credential is valid for the subrequest's route.
	Covers func(subrequest *Exchange, parent Credential) bool
}

// Caller is a snapshot of who made a request. It shares memory with the exchange until it is cloned. Only the
// host uses it.
//
// For the host.
type Caller struct {
	Consumer   *entity.Consumer
	Credential Credential

	consumerGroups []*entity.ConsumerGroup
	groups         []string
	details        caller
}

// Caller returns the exchange's current caller.
//
// For the host.
func (x *Exchange) Caller() Caller {
	return Caller{x.Consumer, x.Credential, x.ConsumerGroups, x.Groups, x.caller}
}

// CallerSince returns the parts of the caller that differ from an earlier snapshot. authenticated is false if
// nobody but an anonymous consumer was identified since.
//
// For the host.
func (x *Exchange) CallerSince(before *Caller) (c Caller, authenticated bool) {
	c = x.Caller()
	// Authenticate moves an earlier credential to the attributes.
	distinguished := len(c.details.attributes) != len(before.details.attributes)
	firstCredential := before.Credential == (Credential{}) && c.Credential != (Credential{})
	sameCredential := c.Credential.ID == before.Credential.ID && c.Credential.Token == before.Credential.Token
	if !firstCredential && sameCredential && c.Consumer == before.Consumer {
		c.Consumer = nil
		c.Credential = Credential{}
	}
	if before.groups != nil && slices.Equal(c.groups, before.groups) {
		c.groups = nil
	}
	if c.details.key == before.details.key {
		c.details.key = ""
	}
	if c.details.claims == before.details.claims {
		c.details.claims = tokenClaims{}
	}
	return c, distinguished || firstCredential
}

// Clone returns a copy that shares no memory with the exchange.
func (c Caller) Clone() Caller {
	for _, s := range []*string{
		&c.Credential.ID, &c.Credential.Authority, &c.Credential.ConsumerID, &c.Credential.Key, &c.Credential.Token, &c.Credential.Secret,
	} {
		*s = strings.Clone(*s)
	}
	c.consumerGroups = slices.Clone(c.consumerGroups)
	c.groups = slices.Clone(c.groups)
	for i, name := range c.groups {
		c.groups[i] = strings.Clone(name)
	}
	c.details = c.details.clone()
	return c
}

// IsCaller reports whether the exchange's caller is still, or again, that of a snapshot.
//
// For the host.
func (x *Exchange) IsCaller(c *Caller) bool {
	credential := x.Credential
	other := c.Credential
	credential.Entity = nil // it may be of a type that cannot be compared
	other.Entity = nil

	isSameUser := x.Consumer == c.Consumer && credential == other && x.caller.attributes == c.details.attributes
	return isSameUser && slices.Equal(x.Groups, c.groups) && slices.Equal(x.ConsumerGroups, c.consumerGroups)
}

// SetCaller replaces the exchange's caller. The zero Caller is that of a request which no plugin has authenticated. It changes no headers.
//
// For the host.
func (x *Exchange) SetCaller(c *Caller) {
	x.Consumer = c.Consumer
	x.Credential = c.Credential
	x.ConsumerGroups = c.consumerGroups
	x.Groups = c.groups
	x.caller = c.details
}

// AdoptCaller copies the parts of c that are set to the exchange. It sets no headers.
//
// For the host.
func (x *Exchange) AdoptCaller(c *Caller) {
	if c.Consumer != nil || c.Credential != (Credential{}) {
		x.Consumer = c.Consumer
		x.Credential = c.Credential
		x.ConsumerGroups = c.consumerGroups
		x.caller.anonymous = c.details.anonymous
	}
	if c.groups != nil {
		x.Groups = c.groups
	}
	if c.details.key != "" {
		x.caller.key = c.details.key
		x.caller.nameStart = c.details.nameStart
	}
	if c.details.claims.source != nil {
		x.caller.claims = c.details.claims
	}
	x.LabelCaller(c.details.label)
}

package ldapauth

import (
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/go-ldap/ldap/v3"

	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/logincache"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
)

// findUser returns the user with the given name and password, from the cache or the server. It has
// a refusal if the credentials are invalid.
func (a *advancedPlugin) findUser(username, password string) (u *user, err error) {
	if a.users == nil {
		u, err = a.queryUser(username, password)
	} else {
		key := a.users.Key(foldName(username), username, password)
		u, err = a.users.Find(key, func() (logincache.Result[*user], error) {
			u, err := a.queryUser(username, password)
			if err != nil {
				return logincache.Result[*user]{}, err
			}
			return logincache.Result[*user]{Value: u, Verified: u.refusal == "", Expires: a.directory.cacheExpiry(), Bytes: u.bytes()}, nil
		})
	}
	if errors.Is(err, errVerificationUnavailable) {
		return &user{refusal: describeUnavailable(err)}, nil
	}
	return u, err
}

// queryUser searches for the user with the service account, and then binds as the entry found. Without
// a service account it binds as the user first, and then reads the user's own entry.
func (a *advancedPlugin) queryUser(username, password string) (*user, error) {
	var entry *ldap.Entry
	var accountErr error
	result, err := a.directory.withConnection(func(c *connection, deadline time.Time) (err error) {
		if a.c.BindDN == "" {
			dn := a.directory.userDN(username)
			if err := c.bind(dn, password, deadline); err != nil {
				return err
			}
			entry, err = a.searchUserEntry(c, dn, ldap.ScopeBaseObject, username)
			if entry == nil && isEntryHiddenError(err) {
				entry = &ldap.Entry{DN: dn} // the user is not allowed to read their own entry, so assume no groups
				err = nil
			}
			return err
		}

		if accountErr = c.bind(a.c.BindDN, a.c.BindPassword, deadline); accountErr != nil {
			return accountErr
		}
		entry, err = a.searchUserEntry(c, a.BaseDN, ldap.ScopeWholeSubtree, username)
		if entry == nil {
			return err
		}
		return c.bind(entry.DN, password, deadline)
	})

	if accountErr != nil && serverResponded(accountErr) {
		return nil, fmt.Errorf("bind to %s as bind_dn: %w", a.directory.address, accountErr)
	}
	if err != nil {
		return nil, err
	}
	if result != "" || entry == nil {
		return &user{refusal: a.describeRefusal(entry, result, password)}, nil
	}

	groups := a.groupsOf(entry)
	name := entry.DN
	if name == a.directory.userDN(username) { // the client's spelling, whose outer spaces are escaped
		name = a.directory.userDN(foldName(username))
	}
	return &user{
		dn:           entry.DN,
		credentialID: a.credentialID(name),
		groups:       groups,
		groupsHeader: auth.JoinGroups(groups),
		authorized:   a.inRequiredGroups(groups),
	}, nil
}

// describeRefusal returns the reason for a login without an entry, or with a result from withConnection.
func (a *advancedPlugin) describeRefusal(entry *ldap.Entry, result, password string) string {
	filter := "(" + a.c.Attribute + "=USERNAME)"
	switch {
	case entry != nil:
		return reason.Format(nil, "the directory refused the bind as %v with the result %v%v", entry.DN, result, reason.PasswordFlaw(password))
	case result == "":
		return reason.Format(nil, "the search for %v in %v found no entry, or more than one", filter, a.BaseDN)
	case a.c.BindDN == "":
		return a.directory.describeBind(result, password)
	}
	return reason.Format(nil, "the directory refused the search for %v in %v with the result %v", filter, a.BaseDN, result)
}

// isEntryHiddenError reports whether an empty search result is due to access rules or to a bind name that is
// not an entry's DN. It is false for other failures, such as a time limit, after which the user's
// groups are unknown.
func isEntryHiddenError(err error) bool {
	return err == nil || ldap.IsErrorAnyOf(err, ldap.LDAPResultNoSuchObject, ldap.LDAPResultInsufficientAccessRights, ldap.LDAPResultInvalidDNSyntax)
}

func (a *advancedPlugin) userSearchFilter(username string) string {
	return "(" + a.c.Attribute + "=" + ldap.EscapeFilter(username) + ")"
}

// searchUserEntry returns the only entry of a user, or nil when there is none or more than one.
func (a *advancedPlugin) searchUserEntry(c *connection, base string, scope int, username string) (*ldap.Entry, error) {
	result, err := c.search(&ldap.SearchRequest{
		BaseDN:     base,
		Scope:      scope,
		SizeLimit:  2,
		Filter:     a.userSearchFilter(username),
		Attributes: []string{a.c.GroupMember},
	})
	if err != nil || len(result.Entries) == 0 {
		return nil, err
	}
	if err := completeRanges(result.Entries[0], a.c.GroupMember, c.search); err != nil {
		return nil, err
	}

	if a.c.LogSearches {
		for _, e := range result.Entries {
			a.directory.log.Info("LDAP search result", "dn", e.DN, "groups", e.GetEqualFoldAttributeValues(a.c.GroupMember))
		}
	}

	if len(result.Entries) > 1 {
		a.directory.log.Warn("more than one LDAP entry matches the username", "attribute", a.c.Attribute, "username", username)
		return nil, nil
	}
	return result.Entries[0], nil
}

// groupsOf returns the names of the user's groups that are directly below group_base_dn. A name
// with a comma is left out, because an upstream would read it as two groups.
func (a *advancedPlugin) groupsOf(e *ldap.Entry) (names []string) {
	for _, text := range e.GetEqualFoldAttributeValues(a.c.GroupMember) {
		dn, err := ldap.ParseDN(text)
		if err != nil || len(dn.RDNs) != len(a.groupBase.RDNs)+1 || !a.groupBase.AncestorOfFold(dn) {
			continue
		}
		for _, name := range dn.RDNs[0].Attributes {
			if strings.EqualFold(name.Type, a.c.GroupName) && !strings.ContainsFunc(name.Value, func(r rune) bool { return r == ',' || unicode.IsControl(r) }) {
				names = append(names, name.Value)
			}
		}
	}
	return names
}

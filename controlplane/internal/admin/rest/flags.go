package rest

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/skew"
	"github.com/sluice-gateway/sluice/controlplane/internal/rollout/impact"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/process/settings"
)

// Query parameters that change what a write does.
const (
	FlagDryRun        = "dry_run"
	FlagMerge         = "merge"
	FlagCheckHash     = "check_hash"
	FlagFlattenErrors = "flatten_errors"
	FlagCascade       = "cascade"
	FlagFull          = "full"
)

// Write parameters that are not boolean flags.
const (
	ParamTimeout     = "timeout"
	ParamFingerprint = "fingerprint"
	ParamOffset      = "offset"
	ParamRoleID      = "rbac_role_id"
	ParamWorkspaceID = "workspace_id"
)

var valueParameters = append([]string{ParamTimeout, ParamFingerprint, ParamOffset, ParamRoleID, ParamWorkspaceID}, PurgeFilters...)

// flagNames are the flags that are recognized when they are misspelled or misplaced.
var flagNames = []string{FlagDryRun, FlagMerge, FlagCheckHash, FlagFlattenErrors, FlagCascade}

// dryRunSynonyms are the names that other APIs use for a dry run, normalized by lettersOnly.
var dryRunSynonyms = []string{"check", "checkonly", "diff", "noop", "plan", "pretend", "preview", "simulate", "test", "validate", "validateonly", "whatif"}

// proxyCredentials are query parameters that carry credentials when the Admin API is proxied through a
// route with authentication. They are ignored without a warning.
var proxyCredentials = []string{"apikey", "jwt", "access_token"}

// ParseFlags parses the boolean query parameters of a write; nothing else reads them. It rejects a
// request whose author may have intended something less destructive, such as a misspelled dry run.
func (c *Call) ParseFlags(e *Endpoint) error {
	if ActionOf(c.Request.Method) == access.Read || e.Scope.ReadOnly {
		return nil
	}
	query, err := url.ParseQuery(c.Request.URL.RawQuery)
	if err != nil {
		return NewError(http.StatusBadRequest, "cannot parse the query: "+err.Error())
	}

	accepted := e.Parameters[c.Request.Method]
	var ignored []string
	for _, name := range slices.Sorted(maps.Keys(query)) {
		meant := intendedFlag(name)
		switch {
		case !slices.Contains(valueParameters, name) && slices.Contains(accepted, name):
			if err := c.setFlag(name, query[name]); err != nil {
				return err
			}
		case slices.Contains(accepted, name), slices.Contains(proxyCredentials, name): // valid, but not a flag
		case e.Plugin && len(accepted) == 0 && meant != FlagDryRun: // the plugin reads its own parameters
		case slices.Contains(accepted, meant):
			return NewError(http.StatusBadRequest, fmt.Sprintf("unknown query parameter %q; did you mean %s?", name, meant))
		case meant != "", c.isBulkWrite(e), c.Request.Method == http.MethodDelete && c.isFieldFilter(name):
			return NewError(http.StatusBadRequest, fmt.Sprintf("%s %s does not support the query parameter %q", c.Request.Method, e.Pattern, name))
		default: // Kong ignores unknown parameters
			ignored = append(ignored, name)
		}
	}

	c.warnOfIgnored(ignored)
	return c.refuseMisplacedDryRun(e)
}

// parseHeaderFlags adds the boolean headers to c.Flags.
func (c *Call) parseHeaderFlags() error {
	for _, name := range []string{skew.HeaderAllow, impact.HeaderEffect} {
		if err := c.setFlag(name, c.Request.Header.Values(name)); err != nil {
			return err
		}
	}
	if c.Flags[skew.HeaderAllow] {
		c.Ctx = skew.Allow(c.Ctx)
	}
	return nil
}

// isBulkWrite reports whether a write can remove more than the entity in its path. Such writes reject
// unknown parameters, which the client may have meant as filters.
func (c *Call) isBulkWrite(e *Endpoint) bool {
	deletesCollection := c.Request.Method == http.MethodDelete && !strings.HasSuffix(e.Pattern, "}")
	return e.Scope.Bulk || e.Pattern == PathBatch || deletesCollection
}

// isFieldFilter reports whether a parameter filters the list of some kind, so that a DELETE's author may take it for a condition.
func (c *Call) isFieldFilter(name string) bool {
	return slices.ContainsFunc(c.Kinds().All(), func(def *entity.Def) bool {
		filters := slices.Collect(maps.Keys(FieldFilters(c.Kinds(), def)))
		return slices.Contains(filters, filterOf(name, filters))
	})
}

func (c *Call) setFlag(name string, values []string) error {
	on := []string{"true", "1", "on", "yes"}
	off := []string{"false", "0", "off", "no"}
	expected := "true, 1, false or 0"
	if name == FlagCascade {
		on = on[:1]
		off = off[:1]
		expected = "true or false"
	}
	if c.Flags == nil {
		c.Flags = map[string]bool{}
	}

	for i, text := range values {
		text = strings.ToLower(text)
		value := slices.Contains(on, text)
		if !value && !slices.Contains(off, text) {
			return NewError(http.StatusBadRequest, name+": expected "+expected)
		}
		if i > 0 && value != c.Flags[name] {
			return NewError(http.StatusBadRequest, name+": given more than once, with different values")
		}
		c.Flags[name] = value
	}
	return nil
}

// intendedFlag returns the flag that a parameter name equals or resembles, or "".
func intendedFlag(name string) string {
	simple := lettersOnly(name)
	if mentionsDryRun(name) || slices.Contains(dryRunSynonyms, simple) {
		return FlagDryRun
	}
	if len(name) > 32 { // too long for a typo, and expensive to compare
		return ""
	}
	return settings.Nearest(strings.ToLower(name), flagNames)
}

func mentionsDryRun(name string) bool {
	simple := lettersOnly(name)
	return simple == "dry" || strings.Contains(simple, "dryrun")
}

// lettersOnly lowercases a name and removes everything but letters.
func lettersOnly(name string) string {
	return strings.Map(func(r rune) rune {
		if r < 'a' || r > 'z' {
			return -1
		}
		return r
	}, strings.ToLower(name))
}

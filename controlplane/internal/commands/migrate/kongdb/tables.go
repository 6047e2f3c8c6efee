package kongdb

import (
	"path"
	"slices"
	"strings"
)

// Kinds names the kinds of entities that a control plane has, with those of its plugins.
type Kinds struct {
	// Declarable kinds can be in a document. Internal are the others.
	Declarable, Internal []string
	// Fields has the names of each declarable kind's fields.
	Fields map[string][]string
}

// role says what becomes of a table's rows.
type role int

const (
	// unrelated rows are left behind with a warning. Other applications may share the schema.
	unrelated role = iota
	// disposable rows are Kong's runtime state and bookkeeping.
	disposable
	// configuration is copied.
	configuration
	// unsupported rows matter to Kong and cannot be copied.
	unsupported
)

const (
	// disposableTables has patterns of names. Kong Enterprise fills rbac_role*, licenses and oic_jwks by itself.
	disposableTables = `schema_meta schema_migrations workspaces tags cluster_events clustering_* locks parameters ttls sessions session_metadatas
		oauth2_authorization_codes *_metrics ws_migrations_backup rl_counters vitals_* audit_* license* workspace_entit* oic_issuers oic_jwks
		login_attempts basicauth_brute_force_locks consumer_reset_secrets keyring_* rbac_role* rbac_user_* group_rbac_roles`
	// enterpriseTables are the tables of Kong Enterprise for features that Sluice lacks or keeps in another form,
	// and those whose layout is not public.
	enterpriseTables = `admins rbac_users groups developers applications event_hooks custom_plugins cloned_plugins vaults
		vault_auth_vaults keyauth_enc_credentials header_cert_auth_credentials konnect_applications ace_*`
	// ownKinds have no table in Kong.
	ownKinds = "listeners route_backends route_mirrors target_marks workspace_names oic_records"

	// partialLinks is a list in documents, but no kind.
	partialLinks = "plugins_partials"
)

// renamedTables maps a table to its kind, where the names differ.
var renamedTables = map[string]string{
	"sm_vaults": "vaults", "vaults_beta": "vaults",
	"graphql_ratelimiting_advanced_cost_decoration": "graphql_ratelimiting_cost_decorations",
}

// kindOf returns the name of a table's list in a document.
func kindOf(table string) string {
	if kind, ok := renamedTables[table]; ok {
		return kind
	}
	return table
}

func matches(patterns, name string) bool {
	return slices.ContainsFunc(strings.Fields(patterns), func(pattern string) bool {
		matched, _ := path.Match(pattern, name) // the patterns are valid
		return matched
	})
}

func (s *snapshot) roleOf(name string, kinds Kinds) role {
	isEnterprise := s.tables["rbac_role_endpoints"] != nil
	switch {
	case matches(enterpriseTables, name) && isEnterprise:
		return unsupported
	case matches(enterpriseTables, name), matches(ownKinds, name):
		return unrelated
	case slices.Contains(kinds.Declarable, kindOf(name)), name == partialLinks:
		return configuration
	case matches(disposableTables, name):
		return disposable
	case slices.Contains(kinds.Internal, name):
		return unsupported
	}
	return unrelated
}

// tablesIn returns the tables that have a role, by name.
func (s *snapshot) tablesIn(r role, kinds Kinds) (found []*table) {
	for name, t := range s.tables {
		if s.roleOf(name, kinds) == r {
			found = append(found, t)
		}
	}
	slices.SortFunc(found, func(a, b *table) int { return strings.Compare(a.name, b.name) })
	return found
}

package dialect

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// changedDefaults holds the defaults of all dialects by the name of a schema, and then by path.
var changedDefaults = sync.OnceValue(func() map[string]map[string][]any {
	all := map[string]map[string][]any{}
	sets := []map[string]any{unsafeDefaults39()}
	for _, d := range All()[1:] { // the first is nil: Kong 3.9, whose other defaults are in the schemas
		sets = append(sets, d.defaults)
	}
	for _, defaults := range sets {
		for full, value := range defaults {
			name, path, _ := strings.Cut(full, ".")
			if all[name] == nil {
				all[name] = map[string][]any{}
			}
			all[name][path] = append(all[name][path], value)
		}
	}
	return all
})

// unsafeDefaults39 holds the defaults of Kong 3.9 that the schemas do not follow. A dump spells these fields out, or
// else a gateway with those defaults would restore it with the unsafe value.
func unsafeDefaults39() map[string]any {
	defaults := map[string]any{}
	setAll(defaults, "basic-auth hmac-auth key-auth ldap-auth oauth2", "config.hide_credentials", false)
	setAll(defaults, "aws-lambda http-log tcp-log redis-ce", "config.ssl_verify", false)
	setAll(defaults, "rate-limiting response-ratelimiting", "config.redis.ssl_verify", false)
	defaults["acme.config.storage_config.redis.ssl_verify"] = false
	defaults["azure-functions.config.https_verify"] = false
	defaults["ldap-auth.config.verify_ldap_host"] = false
	defaults["openid-connect.config.forbidden_destroy_session"] = true
	defaults["openid-connect.config.login_tokens"] = []any{"id_token"}
	defaults["openid-connect.config.preserve_query_args"] = false
	defaults["openid-connect.config.session_cookie_name"] = "session"
	return defaults
}

// Effective returns the effective value of each field of a stored entity whose default depends on kong_version.
// The keys are field paths, such as "config.ssl_verify".
func Effective(s *schema.Schema, stored schema.Object) map[string]any {
	values := map[string]any{}
	eachChanged(s, stored, func(path string, value any, _ []any) { values[path] = value })
	return values
}

// NonDefault is like Effective, but returns only the values that differ from the default of at least one kong_version.
func NonDefault(s *schema.Schema, stored schema.Object) map[string]any {
	values := map[string]any{}
	eachChanged(s, stored, func(path string, value any, defaults []any) {
		if slices.ContainsFunc(defaults, func(other any) bool { return !reflect.DeepEqual(other, value) }) {
			values[path] = value
		}
	})
	return values
}

// eachChanged calls fn for each field of a stored entity whose default a dialect changes. fn gets the field's
// effective value and all its defaults, Kong 3.9's first.
func eachChanged(s *schema.Schema, stored schema.Object, fn func(path string, value any, defaults []any)) {
	paths := map[string][]any{}
	maps.Copy(paths, changedDefaults()[s.Name])
	if s.Subschema != nil {
		if sub, known := s.Subschema(schema.GetString(stored, s.SubschemaKey)); known {
			maps.Copy(paths, changedDefaults()[sub.Name]) // for a clone, that of its original
		}
	}
	for path, defaults := range paths {
		f, value := find(s.FieldsOf(stored), stored, path)
		if f == nil {
			continue
		}

		// A boolean without a default acts as false.
		base := f.Default
		if base == nil && f.Type == schema.Boolean {
			base = false
		}

		// An unset field falls back to base if it is Extra, whose default is not stored, or has no default.
		// In any other field the default would have been stored, so nil is an explicit null.
		if value == nil && (f.Extra || f.Default == nil) {
			value = base
		}
		fn(path, value, append([]any{base}, defaults...))
	}
}

// find returns the field and value at a path. The field is nil if it, or the record that holds it, is absent.
func find(fields []schema.Field, record schema.Object, path string) (*schema.Field, any) {
	name, rest, nested := strings.Cut(path, ".")
	i := slices.IndexFunc(fields, func(f schema.Field) bool { return f.Name == name })
	if i < 0 || record == nil {
		return nil, nil
	}
	if !nested {
		return &fields[i], record[name]
	}
	inner, _ := record[name].(schema.Object)
	return find(fields[i].Fields, inner, rest)
}

package settings

import (
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// useKongDatabase is the setting that derives store_url from the pg_* settings. It is also the source of that value.
const useKongDatabase = "use_kong_database"

// UsesKongDatabase reports whether store_url is the database that the pg_* settings name.
func (s *Settings) UsesKongDatabase() bool { return s.values["store_url"].source == useKongDatabase }

// UnusedDatabase describes the settings that name a database although the store is a local file, and how to use
// that database. It returns "" if there are none.
func (s *Settings) UnusedDatabase() string { return s.unusedDatabase }

// DatabaseAdvice returns a line for the end of an error about a database that only the pg_* settings have selected, or "".
func (s *Settings) DatabaseAdvice() string {
	if s.databaseNamedBy == "" {
		return ""
	}
	return "\n  " + s.databaseNamedBy + " selected this database; to keep the store in a file instead, remove the pg_* settings"
}

// isKongDatabaseKey reports whether name is a setting that only use_kong_database reads.
func isKongDatabaseKey(name string) bool {
	return strings.HasPrefix(name, "pg_") && lookupKey(ControlPlane, name) != nil
}

// isLinkAddress reports whether text is what Kubernetes puts into KONG_PG_PORT for a service named kong-pg.
func isLinkAddress(text string) bool { return strings.HasPrefix(text, "tcp://") }

// selectDatabase derives store_url from the pg_* settings, or reports that they are ignored. Unless use_kong_database
// says otherwise, they apply to a prefix that has no store.
func (l *loader) selectDatabase() {
	hasStore := l.plane == ControlPlane || l.single
	if hasStore {
		l.implyNoDatabase()
	}

	hasChoice := hasStore && l.resolvedText("database") != "off" && l.resolvedText("store_url") == ""
	_, isDecided := l.values[useKongDatabase]
	isOpen := hasChoice && !isDecided
	if isOpen && !hasStoreFile(l.resolvedText("prefix")) {
		if names := l.spellingsOf(isKongDatabaseKey); len(names) > 0 {
			l.databaseNamedBy = strings.Join(names, ", ")
			l.values[useKongDatabase] = value{text: "on", source: names[0]}
		}
	}

	if hasChoice && l.isOn(useKongDatabase) {
		l.adoptKongDatabase()
		return
	}
	if isOpen && l.plane == ControlPlane {
		l.warnOfUnusedDatabase()
	}
	l.forgiveKongDatabase()
}

// spellingsOf returns the sorted variables, lines and flags that give a value to the matching keys. It sees only keys that
// may be ignored, such as pg_host.
func (l *loader) spellingsOf(matches func(key string) bool) (names []string) {
	for _, group := range l.groups {
		for key, shown := range group.names {
			_, isSet := l.values[key]
			isEmptyLine := key == shown && !isSet
			if matches(key) && !isEmptyLine && !slices.Contains(l.environ, shown+"=") {
				names = append(names, shown)
			}
		}
	}
	for key, v := range l.values {
		if matches(key) && strings.HasPrefix(v.source, "flag ") {
			names = append(names, "--"+key)
		}
	}
	slices.Sort(names)
	return names
}

// forgiveKongDatabase discards the invalid pg_* settings, because an installation that does not use them must start
// whatever their values are.
func (l *loader) forgiveKongDatabase() {
	l.problems = slices.DeleteFunc(l.problems, func(p Problem) bool { return isKongDatabaseKey(p.Key) })
	maps.DeleteFunc(l.values, func(name string, v value) bool {
		if !isKongDatabaseKey(name) {
			return false
		}
		text, err := resolveEnvReference(v.text, l.environ)
		if err == nil {
			_, err = parseValue(lookupKey(ControlPlane, name), text)
		}
		return err != nil
	})
}

func (l *loader) adoptKongDatabase() {
	l.values["store_url"] = value{text: l.kongDatabaseURL(), source: useKongDatabase}
	if _, isSet := l.values["database"]; !isSet {
		l.values["database"] = value{text: "postgres", source: useKongDatabase}
	}
	for _, k := range keys {
		if isKongDatabaseKey(k.Name) {
			l.named[k.Name] = true
		}
	}
}

// kongDatabaseURL builds a PostgreSQL URL from the pg_* settings. parseAndValidate reports invalid values later.
func (l *loader) kongDatabaseURL() string {
	text := func(name string) string {
		if _, isSet := l.values[name]; isSet {
			return l.resolvedText(name)
		}
		return lookupKey(ControlPlane, name).Default
	}

	u := url.URL{Scheme: "postgres", User: url.User(text("pg_user")), Path: "/" + text("pg_database")}
	if password := text("pg_password"); password != "" {
		u.User = url.UserPassword(text("pg_user"), password)
	}

	milliseconds, _ := strconv.Atoi(text("pg_timeout"))
	query := url.Values{"sslmode": {l.kongSSLMode()}, "connect_timeout": {strconv.Itoa((milliseconds + 999) / 1000)}}
	if host := text("pg_host"); strings.HasPrefix(host, "/") { // the directory of a Unix socket
		query.Set("host", host)
		query.Set("port", text("pg_port"))
	} else {
		u.Host = net.JoinHostPort(strings.Trim(host, "[]"), text("pg_port"))
	}

	for option, name := range map[string]string{"sslcert": "pg_ssl_cert", "sslkey": "pg_ssl_cert_key"} {
		if path := text(name); path != "" && l.isOn("pg_ssl") {
			query.Set(option, path)
		}
	}
	u.RawQuery = strings.ReplaceAll(query.Encode(), "+", "%20") // libpq's URLs have no + for a space
	return u.String()
}

func (l *loader) kongSSLMode() string {
	switch {
	case !l.isOn("pg_ssl"):
		return "disable"
	case l.isOn("pg_ssl_verify"):
		return "verify-full"
	case l.isOn("pg_ssl_required"):
		return "require"
	}
	return "prefer"
}

// warnOfUnusedDatabase reports the settings that were meant to move the store out of its local file.
func (l *loader) warnOfUnusedDatabase() {
	names := l.spellingsOf(isKongDatabaseKey)
	if len(names) == 0 {
		return
	}
	for _, group := range l.groups {
		for key, shown := range group.names {
			l.named[key] = l.named[key] || slices.Contains(names, shown)
		}
	}

	const remedy = "to store it there, set use_kong_database = on (SLUICE_USE_KONG_DATABASE=on)"
	l.unusedDatabase = fmt.Sprintf("ignored %s: the configuration is stored in a file in %s, not in PostgreSQL; %s",
		strings.Join(names, ", "), l.resolvedText("prefix"), remedy)
	l.warnings = append(l.warnings, l.unusedDatabase)
}

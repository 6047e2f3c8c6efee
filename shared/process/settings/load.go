package settings

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// Errors that Load returns if the command line asks for help or the version.
var (
	ErrHelp    = errors.New("help requested")
	ErrVersion = errors.New("version requested")
)

// DefaultFiles are tried in order if no --conf is given, and the first that exists is read. The second
// lets Sluice use an existing Kong installation's file.
var DefaultFiles = []string{"/etc/sluice/sluice.conf", "/etc/kong/kong.conf"}

// SecondKongFile is where Kong looks after /etc/kong/kong.conf.
const SecondKongFile = "/etc/kong.conf"

// Options specifies the sources of the settings.
type Options struct {
	// Plane is ControlPlane or DataPlane.
	Plane Plane
	// Args is the command line without the program name.
	Args []string
	// Environ is the environment, in the form of os.Environ.
	Environ []string
	// Files overrides DefaultFiles unless it is nil. An empty slice reads no default file.
	Files []string
	// Pass lists the names of flags that belong to subcommands. Once a non-flag argument has been seen,
	// these flags are passed through to Settings.Args unchanged.
	Pass []string
	// SingleProcess means that both planes run in this process: the other plane's settings are
	// accepted, and some defaults differ.
	SingleProcess bool
	// AsKong means that the binary runs in place of the kong command: any file may have unknown keys, and
	// SecondKongFile follows DefaultFiles.
	AsKong bool
}

// DefaultFiles returns the files to try if no --conf is given.
func (o Options) DefaultFiles() []string {
	switch {
	case o.Files != nil:
		return o.Files
	case o.AsKong:
		return append(slices.Clip(DefaultFiles), SecondKongFile)
	}
	return DefaultFiles
}

// value is a setting's text and its source.
type value struct {
	text, source string
	// file is the path in the *_FILE variable that gave the text, if that file can be read again.
	file string
	// unread is the path in a *_FILE variable whose file is read when the setting is used; see mayBeMissing.
	unread string
}

// Settings holds the validated settings of one plane. It is immutable.
type Settings struct {
	plane    Plane
	single   bool
	values   map[string]value
	parsed   map[string]any
	file     string
	args     []string
	warnings []string
	servers  []PluginServer
	// mounted lists the secret files named by *_FILE variables.
	mounted []string
	// sibling holds the control plane's settings when it shares the process with this data plane.
	sibling *Settings
	options Options
	// directives holds the directives that Server interprets, by block.
	directives  map[string][]*directive
	definitions []*directive
	// protocols is the value of ssl_protocols before any nginx block overrides it.
	protocols string
	// nginxPrefix is the base directory for relative paths in directives.
	nginxPrefix string
	// pinned lists the settings that changed in their source, but whose old values Reread kept because
	// they need a restart.
	pinned []string
	// foreground is the result of WhyForeground for nginx_daemon = off, and otherwise "".
	foreground string
	// includedFiles lists the files that nginx directives include.
	includedFiles []string
	// unusedDatabase is the result of UnusedDatabase.
	unusedDatabase string
	// databaseNamedBy lists the pg_* settings that have turned use_kong_database on, as they were spelled.
	databaseNamedBy string
}

// Load reads, merges and validates the settings. It returns ErrHelp, ErrVersion, an *Error with every
// problem found, or the error of an unreadable file.
func Load(o Options) (*Settings, error) {
	l, err := load(o, nil)
	if err != nil {
		return nil, err
	}
	l.warnAboutHarmlessSettings()
	return &l.Settings, nil
}

// load implements Load and Reread. For Reread, running holds the current settings; for Load, it is nil.
func load(o Options, running *Settings) (*loader, error) {
	if o.Plane != ControlPlane && o.Plane != DataPlane {
		panic("settings: Load needs one plane")
	}

	l := newLoader(o)
	if err := l.readSources(running); err != nil {
		return nil, err
	}
	l.selectDatabase()
	l.fallBackToKongPrefix(imageStateDir)

	for _, k := range Keys(l.plane) {
		if running != nil && (k.Kind == Listeners || k.Name == "prefix") {
			old := running.values[k.Name]
			_, isSet := l.values[k.Name]
			staysUnset := !isSet && old.source == "default"
			if l.rawText(k.Name) != old.text && old.source != "override" && !staysUnset {
				l.pinned = append(l.pinned, k.Name)
			}
			l.values[k.Name] = old
		}
	}

	l.classifyUnimplementedSettings()
	l.parseAndValidate()
	if len(l.problems) > 0 {
		return nil, &Error{Problems: l.problems}
	}
	if running == nil {
		l.followAdminHosts()
	}
	return l, nil
}

// readSources reads the file, the environment and the flags. If running is not nil, it reads the same file as running.
func (l *loader) readSources(running *Settings) error {
	flags, err := l.readFlags(l.options.Args)
	if err != nil {
		return err
	}

	switch {
	case running == nil:
		err = l.readFiles(flags.conf)
	case running.file != "":
		err = l.readFile(running.file)
	}
	if err != nil {
		return err
	}

	l.readEnviron()
	for _, f := range flags.values {
		l.set(f.name, f.text, "flag --"+f.name)
	}
	return nil
}

// loader builds Settings.
type loader struct {
	Settings
	environ          []string
	passThroughFlags []string
	problems         []Problem
	findings         []Finding
	groups           []ignoredGroup
	assignments      []assignment
	// hasTemplate is set by the flag --nginx-conf.
	hasTemplate bool
	// ignored is the value of ignore_settings.
	ignored []string
	// skipped holds the settings that were skipped because ignore_settings lists them.
	skipped map[string]bool
	// named holds the settings to omit from the warning that lists harmless ignored settings.
	// assigned holds the keys whose value an nginx directive has set.
	named, assigned map[string]bool
	// included is the number of files included so far.
	// offline disables reading included files.
	included int
	offline  bool
}

func newLoader(o Options) *loader {
	return &loader{
		Settings: Settings{
			plane:      o.Plane,
			single:     o.SingleProcess,
			options:    o,
			values:     map[string]value{},
			parsed:     map[string]any{},
			directives: map[string][]*directive{},
		},
		environ:          o.Environ,
		passThroughFlags: o.Pass,
		skipped:          map[string]bool{},
		named:            map[string]bool{},
		assigned:         map[string]bool{},
	}
}

func (l *loader) addProblem(key, source, format string, args ...any) {
	l.problems = append(l.problems, Problem{Key: key, Source: source, Message: fmt.Sprintf(format, args...)})
}

func (l *loader) readFiles(conf string) error {
	if conf != "" {
		return l.readFile(conf)
	}
	for _, path := range l.options.DefaultFiles() {
		err := l.readFile(path)
		if err == nil || !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// pipedFiles holds, by path, the content of settings files that cannot be read twice, such as pipes. A
// process reads its file for each plane, and again on reload.
var pipedFiles sync.Map

func (l *loader) readFile(path string) error {
	if text, ok := pipedFiles.Load(path); ok {
		l.readText(path, text.([]byte))
		return nil
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("read settings: %w", err)
	}
	if !isRegularFile(path) || strings.HasPrefix(path, "/dev/") {
		pipedFiles.Store(path, text)
	}
	l.readText(path, text)
	return nil
}

func isRegularFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

func (l *loader) readText(path string, text []byte) {
	l.file = path
	ignored := l.addIgnoredGroup("settings in " + path)
	strict := !l.options.AsKong && !isKongFile(path)

	lines, bad := parseFile(string(text))
	for _, line := range bad {
		if l.ownerOf(line.key) == unknownOwner {
			line.key = "" // anything but a setting's name may be part of a secret
		}
		l.addProblem(line.key, fmt.Sprintf("%s:%d", path, line.number), "the line is not of the form key = value")
	}

	for _, line := range lines {
		source := fmt.Sprintf("%s:%d", path, line.number)
		if k := lookupKey(l.plane, line.key); k != nil && line.mayBeCutShort(k) {
			l.addProblem(line.key, source, `a # starts a comment: write \# if it is part of the value, or else put a space before and after it`)
		}

		switch l.ownerOf(line.key) {
		case thisPlane, otherPlane:
			l.setInFile(line.key, line.text, source)
			if isKongDatabaseKey(line.key) {
				ignored[line.key] = line.key // unless selectDatabase uses it
			}
		case kongOnly:
			l.setInFile(line.key, line.text, source)
			ignored[line.key] = line.key
		case unknownOwner:
			if strict {
				l.reportUnknownSetting(line.key, source, line.key)
				continue
			}
			ignored[line.key] = line.key
			if near := nearestKeyName(BothPlanes, line.key); near != "" {
				ignored[line.key] += " (did you mean " + near + "?)"
			}
		}
	}
}

// setInFile records a value from a line of the settings file. As in Kong, the last line for a key wins.
// If nginx allows the directive to repeat, setInFile warns that the earlier line is lost.
func (l *loader) setInFile(name, text, source string) {
	block, word, _ := splitNginxSettingName(name)
	spec := serverDirective(block, word)
	if old, ok := l.values[name]; ok && old.text != text && spec != nil && spec.repeats && nginxBlocks[block].planes&l.plane != 0 {
		l.warnings = append(l.warnings, fmt.Sprintf("%s: %s replaces %s; to keep both, write one line as: first; %s second", name, source, old.source, word))
	}
	l.set(name, text, source)
}

// setFromFile handles <KEY>_FILE variables, which Kong's images use for mounted secrets. An empty path is
// ignored.
func (l *loader) setFromFile(key, path, name string, environ []string) {
	if path == "" {
		return
	}
	source := "environment " + name
	without := strings.TrimSuffix(name, "_FILE")
	alsoSet := slices.ContainsFunc(environ, func(pair string) bool {
		return strings.HasPrefix(pair, without+"=") && pair != without+"="
	})
	if alsoSet {
		l.addProblem(key, source, "%s is also set", without)
		return
	}
	text, err := os.ReadFile(path)
	if err != nil && l.mayBeMissing(key) {
		l.values[key] = value{source: source, unread: path}
		return
	}
	if err != nil {
		l.addProblem(key, source, "%v", err)
		return
	}
	l.set(key, string(text), source)

	if v, isSet := l.values[key]; isSet && isRegularFile(path) {
		v.file = path
		l.values[key] = v
	}
}

// The prefixes of environment variables. A SLUICE_ variable overrides its KONG_ form.
const (
	kongEnvPrefix   = "KONG_"
	sluiceEnvPrefix = "SLUICE_"
)

// readEnviron reads the settings under both prefixes. KONG_ tolerates unknown names, because plugins and scripts
// have variables of their own.
func (l *loader) readEnviron() {
	ignored := l.addIgnoredGroup("environment variables")
	ofOtherPlane := l.addIgnoredGroup("environment variables of the other plane")
	for _, pair := range slices.Sorted(slices.Values(l.environ)) { // KONG_ sorts first
		name, text, hasValue := strings.Cut(pair, "=")
		key, isSetting := keyOfVariable(name)
		if !hasValue || !isSetting {
			continue
		}

		source := "environment " + name
		strict := strings.HasPrefix(name, sluiceEnvPrefix)
		owner := l.ownerOf(key)
		inFile, isFile := strings.CutSuffix(key, "_file")
		if isFile && l.SecretVariable(strings.TrimSuffix(name, "_FILE")) {
			l.mounted = append(l.mounted, text)
		}
		if isKongDatabaseKey(inFile) && !isLinkAddress(text) {
			ignored[inFile] = name // unless selectDatabase uses it
		}

		switch {
		case !strict && isNginxLogFormat(key, text):
			ignored[key] = name
		case owner == thisPlane || owner == otherPlane:
			l.set(key, text, source)
			if owner == otherPlane && strict && !l.single {
				ofOtherPlane[name] = name
			}
		case isFile && l.ownerOf(inFile) == thisPlane:
			l.setFromFile(inFile, text, name, l.environ)
		case isFile && l.ownerOf(inFile) == otherPlane: // both may share one environment
		case strict && owner == unknownOwner && l.ownerOf(inFile) == unknownOwner:
			l.reportUnknownSetting(key, source, name)
		default:
			l.set(key, text, source)
			ignored[key] = name
		}
	}
}

// keyOfVariable returns the name of the setting that an environment variable would set.
func keyOfVariable(name string) (key string, ok bool) {
	if key, ok := strings.CutPrefix(name, kongEnvPrefix); ok {
		return strings.ToLower(key), !isServiceLink(key) && key != datadogHostVariable
	}
	key, ok = strings.CutPrefix(name, sluiceEnvPrefix)
	return strings.ToLower(key), ok && !isServiceLink(key) && !slices.Contains(nonSettingVariables, key)
}

// isNginxLogFormat reports whether a variable holds the format of an access log or its name, as KONG_LOG_FORMAT does for many
// nginx templates. Sluice's log_format is another setting.
func isNginxLogFormat(key, text string) bool {
	return key == "log_format" && text != "" && !slices.Contains(lookupKey(BothPlanes, key).OneOf, text)
}

// datadogHostVariable is the name, without KONG_, of a variable that the datadog plugin reads directly.
// The matching port variable needs no exception, because isServiceLink already skips it.
const datadogHostVariable = "DATADOG_AGENT_HOST"

// nonSettingVariables lists the SLUICE_ variables, without that prefix, that commands and tests use.
// They are not settings.
var nonSettingVariables = []string{"ADMIN_URL", "CA_CERT", "REFERENCE", "WORKSPACE"}

// addIgnoredGroup adds an ignoredGroup for a source, and returns the map in which to record its ignored
// settings.
func (l *loader) addIgnoredGroup(sourceName string) map[string]string {
	l.groups = append(l.groups, ignoredGroup{sourceName, map[string]string{}})
	return l.groups[len(l.groups)-1].names
}

func (l *loader) reportUnknownSetting(key, source, shown string) {
	message := "unknown setting " + shown
	near := nearestKeyName(l.plane, key)
	if near != "" {
		message += "; did you mean " + strings.TrimSuffix(shown, shown[len(shown)-len(key):]) + matchCase(near, shown) + "?"
	}
	l.problems = append(l.problems, Problem{Key: key, Source: source, Message: message, Unknown: true, Nearest: near})
}

func matchCase(name, like string) string {
	if like == strings.ToUpper(like) {
		return strings.ToUpper(name)
	}
	return name
}

// set records a value. Empty text restores the default, as does NONE for Kong's settings.
func (l *loader) set(name, text, source string) {
	text = strings.TrimSpace(strings.ReplaceAll(text, `\#`, "#"))
	if k := lookupKey(BothPlanes, name); text == "NONE" && (k == nil || !k.Own) {
		text = ""
	}
	l.assignments = append(l.assignments, assignment{value{text: text, source: source}, name})
	if text == "" {
		delete(l.values, name)
		return
	}
	l.values[name] = value{text: text, source: source}
}

func (l *loader) parseAndValidate() {
	for i := range keys {
		k := &keys[i]
		if k.Planes&l.plane == 0 {
			continue
		}

		v, ok := l.innermostValue(k)
		if !ok {
			v = value{text: k.Default, source: "default"}
		}
		if l.single {
			v = l.singleProcessValue(k.Name, v)
		}
		l.values[k.Name] = v

		text, err := resolveEnvReference(v.text, l.environ)
		if errors.Is(err, errNotSet) && l.mayBeMissing(k.Name) {
			err = nil
		}
		if err == nil {
			l.parsed[k.Name], err = parseValue(k, text)
		}
		if err != nil {
			shown := fmt.Sprintf("%q", v.text)
			if k.Secret {
				shown = "the value"
			}
			l.addProblem(k.Name, v.source, "%s: %s", shown, err)
		}
	}

	if len(l.problems) == 0 {
		l.checkRelatedSettings()
	}
}

// innermostValue returns a key's value from the innermost nginx block that sets it.
func (l *loader) innermostValue(k *Key) (v value, ok bool) {
	if k.Kind == Directive {
		v, ok = l.values[k.Name]
		return v, ok
	}
	deepest := -1
	for _, name := range append([]string{k.Name}, k.Also...) {
		depth := slices.IndexFunc(blockPrefixes, func(block string) bool { return strings.HasPrefix(name, block) })
		if found, set := l.values[name]; set && depth >= deepest {
			v = found
			ok = true
			deepest = depth
		}
	}
	return v, ok
}

// blockPrefixes are the prefixes of Kong's nginx directive settings, from the outermost block to the
// innermost. A setting without a prefix ranks below all of them.
var blockPrefixes = []string{"nginx_http_", "nginx_proxy_", "nginx_location_"}

// checkRelatedSettings validates the rules that span several keys.
func (l *loader) checkRelatedSettings() {
	s := &l.Settings
	l.checkServers()
	l.checkCompressionEncodings()
	l.checkListedSecrets()
	l.warnAboutListenerFlags()
	l.warnAboutKongFallback()

	for _, cert := range []string{"cluster_cert", "ssl_cert", "admin_ssl_cert"} {
		key := cert + "_key"
		if lookupKey(l.plane, cert) == nil {
			continue
		}
		if s.IsSet(cert) && !s.IsSet(key) {
			l.addProblem(key, "default", "must be set with %s (%s)", cert, s.Source(cert))
		}
		if s.IsSet(key) && !s.IsSet(cert) {
			l.addProblem(cert, "default", "must be set with %s (%s)", key, s.Source(key))
		}
		if certs, ok := l.parsed[cert].([]string); ok {
			if n := len(l.parsed[key].([]string)); n > 0 && len(certs) > 0 && n != len(certs) {
				l.addProblem(key, s.Source(key), "has %d entries and %s has %d", n, cert, len(certs))
			}
		}
	}

	if _, _, err := tlsVersions(strings.Fields(l.protocols)); err != nil {
		l.addProblem("ssl_protocols", s.Source("ssl_protocols"), "%s", err)
	}

	mode, _ := s.ClusterMTLS()
	if mode != "pki" && l.plane == ControlPlane && s.IsSet("cluster_allowed_common_names") {
		l.warnings = append(l.warnings, "cluster_allowed_common_names has no effect with cluster_mtls = shared, where only cluster_cert itself is accepted")
	}
	if mode == "pki" {
		for _, name := range []string{"cluster_cert", "cluster_ca_cert"} {
			// A data plane may use an explicitly set lua_ssl_trusted_certificate instead.
			hasFallback := name == "cluster_ca_cert" && l.plane == DataPlane && s.IsSet("lua_ssl_trusted_certificate")
			if !s.IsSet(name) && !hasFallback {
				l.addProblem(name, s.Source(name), "must be set when cluster_mtls is pki (%s)", s.Source("cluster_mtls"))
			}
		}
	}

	if l.plane == DataPlane && s.Bool("cluster_use_proxy") && !s.IsSet("proxy_server") {
		l.addProblem("proxy_server", "default", "must be set with cluster_use_proxy (%s)", s.Source("cluster_use_proxy"))
	}
	if prefix := s.Path("prefix"); !filepath.IsAbs(prefix) {
		l.addProblem("prefix", s.Source("prefix"), "%q is not an absolute path", prefix)
	}
}

// warnAboutKongFallback warns of the settings that a data plane of Kong serves until it reaches its control plane.
func (l *loader) warnAboutKongFallback() {
	if l.plane != DataPlane || l.single {
		return
	}
	for _, name := range startupFileKeys {
		if _, isSet := l.values[name]; isSet {
			l.named[sluiceEnvPrefix+strings.ToUpper(name)] = true
			l.warnings = append(l.warnings,
				"ignored "+name+
					": a data plane does not load it; to start without a control plane or disk cache, set cluster_fallback_config to a copy of another node's cache directory")
		}
	}
}

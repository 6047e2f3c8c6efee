// Package nginx reads the annotations of ingress-nginx, and turns them into route fields, plugins and
// backend options. Annotations that it cannot obey are reported in Events. If ignoring one would expose
// a backend, the Ingress is refused.
package nginx

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
)

// Prefix starts the names of ingress-nginx's annotations.
const Prefix = kong.NginxPrefix

// annotation returns the value of an annotation. As in ingress-nginx, an empty one counts as unset.
func annotation(ing *networkingv1.Ingress, name string) string {
	return strings.TrimSpace(ing.Annotations[Prefix+name])
}

// HasAnnotations reports whether an Ingress has any annotation of ingress-nginx.
func HasAnnotations(ing *networkingv1.Ingress) bool { return len(newReader(nil, ing).unread) > 0 }

// sources maps plugins, filters and the upstream to the starts of the names of the annotations that
// configure them.
var sources = map[string][]string{
	"ip-restriction":           {"allowlist-", "whitelist-", "denylist-"},
	"cors":                     {"enable-cors", "cors-"},
	"request-size-limiting":    {"proxy-body-size"},
	"rate-limiting-advanced":   {"limit-"},
	"htpasswd-auth":            {"auth-secret", "auth-realm"},
	"forward-auth":             {"auth-url", "auth-method", "auth-signin", "auth-response-", "auth-request-", "auth-proxy-", "auth-snippet"},
	"redirect":                 {"permanent-redirect", "temporal-redirect"},
	"filters.redirect":         {"permanent-redirect", "temporal-redirect", "app-root", "from-to-www-", "rewrite-target"},
	"filters.rewrite":          {"rewrite-target", "upstream-vhost"},
	"filters.request_headers":  {"x-forwarded-prefix"},
	"filters.response_headers": {"custom-headers"},
	DirectivesPlugin:           {"configuration-snippet", "server-snippet", "rewrite-target", "app-root"},
	FirewallPlugin:             {enableModSecurity, coreRulesAnnotation, modSecuritySnippet},
	"upstream":                 {"session-cookie-", "upstream-hash-by"},
}

// Sources names, for a message, the annotations of an Ingress that configure a plugin or filter.
func Sources(ing *networkingv1.Ingress, target string) string {
	var keys []string
	for _, key := range slices.Sorted(maps.Keys(ing.Annotations)) {
		if slices.ContainsFunc(sources[target], func(start string) bool { return strings.HasPrefix(key, Prefix+start) }) {
			keys = append(keys, key)
		}
	}
	if keys == nil && target == FirewallPlugin {
		return "key " + enableModSecurity + " of the ConfigMap"
	}
	return "annotation " + strings.Join(keys, " or ")
}

// annotationError is an error in one annotation. Its name lacks Prefix.
type annotationError struct {
	error
	name string
}

func (e annotationError) Unwrap() error { return e.error }

// annotationErrorf is fmt.Errorf for an annotationError.
func annotationErrorf(name, format string, arguments ...any) error {
	return annotationError{fmt.Errorf(format, arguments...), name}
}

// Blames reports whether an error is in an annotation that configures a plugin, which may then be incomplete.
func Blames(err error, plugin string) bool {
	for _, cause := range graph.Causes(err) {
		faulty, ok := errors.AsType[annotationError](cause)
		if ok && slices.ContainsFunc(sources[plugin], func(start string) bool { return strings.HasPrefix(faulty.name, start) }) {
			return true
		}
	}
	return false
}

func isTrue(text string) bool {
	value, _ := strconv.ParseBool(text)
	return value
}

// reader reads the annotations of one Ingress. It remembers those that nothing read, and the
// reasons to refuse the Ingress.
type reader struct {
	v      *graph.View
	ing    *networkingv1.Ingress
	unread map[string]bool
	err    error

	globals globals
	// inherited lists the annotations whose values come from the ConfigMap.
	inherited []string
	// nginxClass is set in ingress-nginx's class.
	nginxClass bool
}

func newReader(v *graph.View, ing *networkingv1.Ingress) *reader {
	r := &reader{v: v, ing: ing, unread: map[string]bool{}}
	for key := range ing.Annotations {
		if name, ok := strings.CutPrefix(key, Prefix); ok && annotation(ing, name) != "" {
			r.unread[name] = true
		}
	}
	return r
}

// text returns the value of an annotation, and marks it as read so that finish does not report it.
func (r *reader) text(name string) string {
	delete(r.unread, name)
	return annotation(r.ing, name)
}

// list returns the items of a comma-separated list, or of fallback if the annotation is unset.
func (r *reader) list(name, fallback string) []string {
	if text := r.text(name); text != "" {
		return kong.Split(text)
	}
	return kong.Split(fallback)
}

// boolean returns fallback if the annotation is unset or invalid.
func (r *reader) boolean(name string, fallback bool) bool {
	text := r.text(name)
	value, err := strconv.ParseBool(text)
	if err == nil {
		return value
	}
	if text != "" {
		r.ignore(name, `expected "true" or "false"`)
	}
	return fallback
}

// number returns fallback if the annotation is unset or invalid.
func (r *reader) number(name string, lowest, highest, fallback int) int {
	text := r.text(name)
	value, err := strconv.Atoi(text)
	if err == nil && value >= lowest && value <= highest {
		return value
	}
	if text != "" {
		r.ignore(name, fmt.Sprintf("expected a number from %d to %d", lowest, highest))
	}
	return fallback
}

// ignore reports an annotation that the Ingress is served without.
func (r *reader) ignore(name, reason string) { r.report(lostBehavior, name, reason) }

// ignoreFor is ignore with an error, which may blame another object.
func (r *reader) ignoreFor(name string, cause error) {
	r.reportEvent(lostBehavior, name, graph.Event{Message: cause.Error(), Blamed: graph.BlamedBy(cause)})
}

// report is ignore with an Event whose reason tells what is lost.
func (r *reader) report(lost loss, name, why string) {
	r.reportEvent(lost, name, graph.Event{Message: why})
}

// reportEvent completes and records an Event whose message says why an annotation or key is ignored.
func (r *reader) reportEvent(lost loss, name string, e graph.Event) {
	e.Object = r.ref()
	e.Key = r.configMapKey(name)
	e.Message = r.describe(name) + " is ignored: " + e.Message
	switch {
	case slices.Contains(r.inherited, name):
		return
	case lost == lostLimit:
		e.Reason = "IgnoredRateLimit"
		e.Key = "" // a lost limit is always reported
	case !r.readsConfigMap():
		e.Reason = "IgnoredAnnotation"
	case lost == lostTuning:
		e.Reason = "TuningKey"
	default:
		e.Reason = "IgnoredKey"
	}
	r.v.AddEvent(e)
}

// ref returns the object that is being read.
func (r *reader) ref() graph.Ref {
	if r.readsConfigMap() {
		return configMapRef(r.v.Config().NginxConfigMap)
	}
	return kinds.Ingress.Ref(r.ing)
}

// refuse records an annotation that the Ingress must not be served without.
func (r *reader) refuse(name, format string, arguments ...any) {
	r.refuseFor(name, fmt.Errorf(format, arguments...))
}

// refuseFor is refuse with an error. It blames the object that is being read, because other Ingresses may inherit the error.
func (r *reader) refuseFor(name string, cause error) {
	err := r.ref().Blamef("%s: %w", r.describe(name), cause)
	if !r.readsConfigMap() {
		err = annotationError{err, name}
	}
	r.err = graph.Collect(r.err, err)
}

// reference returns the object that an annotation names as "name" or "namespace/name".
func (r *reader) reference(name string, kind *graph.Kind) (target graph.Name, ok bool) {
	target = graph.Name{Namespace: r.ing.Namespace, Name: r.text(name)}
	if namespace, object, found := strings.Cut(target.Name, "/"); found {
		target = graph.Name{Namespace: namespace, Name: object}
	}
	to := graph.Ref{Kind: kind, Name: target}
	allowed := r.globals.crossNamespace || kong.Granted(r.v, kinds.Ingress.Ref(r.ing), to)
	ok = target.Namespace != "" && allowed
	if !ok {
		hint := ""
		if HasConfigMap(r.v) {
			hint = ", and the key allow-cross-namespace-resources is off"
		}
		r.refuseFor(name, kinds.ReferenceGrant.Blamef(graph.Name{}, "no ReferenceGrant allows the reference to %s%s", to, hint))
	}
	return target, ok
}

// configMap returns the data of the ConfigMap that an annotation names, or nil if it is unset.
func (r *reader) configMap(name string) map[string]string {
	if r.text(name) == "" {
		return nil
	}
	target, ok := r.reference(name, kinds.ConfigMap.Kind)
	if !ok {
		return nil
	}
	m := kinds.ConfigMap.Get(r.v, target.Namespace, target.Name)
	if m == nil || len(m.Data) == 0 {
		r.refuseFor(name, kinds.ConfigMap.Blamef(target, "ConfigMap %s is missing or empty", target))
		return nil
	}
	return m.Data
}

// finish reports the annotations that nothing read.
func (r *reader) finish() error {
	for _, name := range slices.Sorted(maps.Keys(r.unread)) {
		switch value := annotation(r.ing, name); {
		case strings.Contains(name, "snippet"):
			r.refuse(name, "is not supported, or lacks the annotation that it depends on%s", r.settingHint(name))
		case restrictsAccess(name, value):
			r.refuse(name, "restricts access, but is not supported or lacks the annotation that it depends on%s", r.settingHint(name))
		case (name == "limit-rate" || name == "global-rate-limit") && value != "0":
			r.report(lostLimit, name, "this rate limit is not enforced")
		case r.nginxClass && !slices.Contains(knownAnnotations, name):
			r.ignoreInert(name, "which has no such annotation")
		default:
			r.ignore(name, "it is not supported, or lacks the annotation that it depends on"+r.settingHint(name))
		}
	}
	return r.err
}

// restrictsAccess reports whether ignoring an annotation could admit a client, or trust a backend, that
// ingress-nginx would not. It also covers misspelled names.
func restrictsAccess(name, value string) bool {
	hasPrefix := func(prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(name, p) })
	}
	switch {
	case value == "false", value == "off", hasPrefix("auth-cache-", "auth-keepalive", "auth-realm", "auth-always-set-cookie"):
		return false
	case name == "proxy-ssl-verify":
		return true
	}
	return strings.Contains(name, "source-range") ||
		hasPrefix("auth", "whitelist", "allowlist", "denylist", "enable-global-auth", "enable-modsecurity", "enable-owasp-", "ssl-passthrough")
}

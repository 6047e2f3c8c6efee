package oldcontroller

import (
	"cmp"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/version"
)

// compareGated reports the annotations of an Ingress that Sluice would obey, and that ingress-nginx obeys only
// with a flag or a key of its ConfigMap that it lacks.
func (in *Installation) compareGated(u *unstructured.Unstructured) {
	for key, value := range sorted(u.GetAnnotations()) {
		name, found := strings.CutPrefix(key, annotationPrefix+"/")
		if !found || value == "" {
			continue
		}
		if missing := in.missingGate(name, value); missing != "" {
			in.report(u).warn("remove the annotation, unless you want it to apply",
				"Sluice would obey %s, which ingress-nginx does not without %s", name, missing)
		}
	}
}

// missingGate returns the flag or key that ingress-nginx lacks to obey an annotation, or "".
func (in *Installation) missingGate(name, value string) string {
	switch {
	case name == "ssl-passthrough":
		startsToApply := in.Settings.Bool("kubernetes_nginx_ssl_passthrough") && !isTrue(in.controller.flags["enable-ssl-passthrough"])
		if startsToApply && isTrue(value) {
			return "--enable-ssl-passthrough"
		}
	case name == "custom-headers" && in.config["global-allowed-response-headers"] == "":
		return "the key global-allowed-response-headers"
	case strings.HasSuffix(name, "-snippet"):
		return in.missingSnippetGate()
	}
	return ""
}

// missingSnippetGate is missingGate for snippets. An unknown version counts as a recent one.
func (in *Installation) missingSnippetGate() string {
	v := cmp.Or(in.controller.version(), version.MajorMinor(1, 12))
	switch {
	case in.config["allow-snippet-annotations"] == "" && v.AtLeast(version.MustParseGeneric("1.9.1")):
		return "the key allow-snippet-annotations"
	case in.config["annotations-risk-level"] == "" && v.AtLeast(version.MajorMinor(1, 12)):
		return "the key annotations-risk-level set to Critical"
	}
	return ""
}

package oldcontroller

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

const fixRender = "add the rendered manifests, or check the cluster"

var (
	// sourcePath matches the fields that name a chart or a folder to install, as those of Flux, Argo CD and kustomize.
	sourcePath = regexp.MustCompile(
		`^spec\.(template\.spec\.)?(chart|chart\.name|chart\.spec\.chart|chartRef\.name|sources?(\[\d+\])?\.(chart|path)|sourceRef\.name)$|^helmCharts\[\d+\]\.name$`,
	)
	patchPath  = regexp.MustCompile(`^(patches\w*|components|replacements|\w+Generator)\[|^(namespace|namePrefix|nameSuffix|commonAnnotations)$`)
	valuesPath = regexp.MustCompile(`\.values(Object|Content|Inline|\.ya?ml)?\.`)
	classPath  = regexp.MustCompile(`(?i)(ingress|gateway).*class_?(name)?$`)
)

// isRelease reports whether an object stands for manifests that a tool renders.
func isRelease(fields []field) bool {
	return slices.ContainsFunc(fields, func(f field) bool {
		isRemote := strings.HasPrefix(f.path, "resources[") && strings.Contains(f.text(), "://")
		return isRemote || sourcePath.MatchString(f.path) || patchPath.MatchString(f.path)
	})
}

func inValues(f field) bool { return valuesPath.MatchString(f.path) }

// isSolver reports whether a field is part of an ACME solver, whose temporary routes Sluice serves.
func isSolver(f field) bool { return strings.Contains(f.path, ".http01.") }

// reportRelease lists a release of the old controller whose pods were not found, and reports whether it did.
func (d *dependents) reportRelease(u *unstructured.Unstructured, fields []field) bool {
	var installsOld bool
	var values []string
	for _, f := range fields {
		if sourcePath.MatchString(f.path) && d.old.isNamedIn(path.Base(f.text())+" "+u.GetName()) {
			installsOld = true
		}
		if parts := valuesPath.Split(f.path, 2); len(parts) == 2 && strings.Count(parts[1], ".") == 1 {
			values = append(values, lastIndex.ReplaceAllString(parts[1], ""))
		}
	}
	if !installsOld || d.old.podsKnown {
		return false
	}

	message := "it seems to install the old controller, and its values were not read"
	if values != nil {
		message += ": " + strings.Join(slices.Compact(values), ", ")
	}
	d.report(u).lack(fixRender, "%s", message)
	return true
}

// reportClassNames lists an object from which a tool creates Ingresses or Gateways. Sluice keeps the class of
// Ingresses, and a cluster has those that were created.
func (d *dependents) reportClassNames(u *unstructured.Unstructured, fields []field) {
	classes := append(slices.Clone(d.Settings.List("kubernetes_class_aliases")), d.class)
	var paths []string
	for _, f := range fields {
		isIngressClass := slices.Contains(classes, f.text()) && classPath.MatchString(f.path)
		isAnnotation := strings.HasPrefix(f.key, annotationPrefix+"/") || strings.HasPrefix(f.key, "konghq.com/")
		enablesIngress := f.value == true && strings.HasSuffix(f.path, ".ingress.enabled") &&
			f.parent["className"] == nil && f.parent["ingressClassName"] == nil
		hasIngressRule := f.key == "pathType" && f.parent["backend"] != nil
		switch {
		case slices.Contains(d.old.gatewayClasses, f.text()) && strings.Contains(strings.ToLower(f.key), "gatewayclass"):
			d.report(u).warn("change it to sluice when you switch", "%s names the old controller's GatewayClass", f.path)
		case isSolver(f), !d.o.FromFiles, strings.HasPrefix(f.path, "metadata."):
		case isIngressClass, isAnnotation, enablesIngress, hasIngressRule:
			paths = append(paths, f.path)
		}
	}

	if paths != nil {
		d.report(u).lack(fixRender, "it may create Ingresses, which were checked only if you rendered them: see %s", paths[0])
	}
}

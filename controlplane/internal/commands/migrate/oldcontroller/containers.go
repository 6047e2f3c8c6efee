package oldcontroller

import (
	"path"
	"slices"
	"strings"
)

// reportContainers reports what runs beside the controller or replaces its files.
func (c *controller) reportContainers(r *Report, p *product) {
	const fix = "if it filters or changes requests, replace it with a plugin before you switch"
	for _, other := range c.pod.Spec.InitContainers {
		if p == kong && isOneOf(other.Name, "clear-stale-pid wait-for-db") {
			continue
		}
		r.warn(fix, "the init container %s (%s) is not carried over", other.Name, other.Image)
	}
	for _, other := range c.pod.Spec.Containers {
		if other.Name != c.container.Name && !isKongController(other) {
			r.warn(fix, "the sidecar %s (%s) is not carried over", other.Name, other.Image)
		}
	}

	if !p.image.MatchString(c.container.Image) {
		r.warn(fix, "the image %s may add modules to %s", c.container.Image, p.name)
	}
	if p == kong && len(c.container.Command)+len(c.container.Args) > 0 {
		r.warn(fix, "the command of %s is not carried over", c.container.Name)
	}
	if c.container.Lifecycle != nil && c.container.Lifecycle.PostStart != nil {
		r.warn(fix, "the postStart hook is not carried over")
	}

	webhookFiles := path.Dir(c.flags["validating-webhook-certificate"])
	for _, mount := range c.container.VolumeMounts {
		switch at := path.Clean(mount.MountPath); {
		case at == webhookFiles, isOneOf(at, p.mounts), slices.Contains(c.carriedMounts, at):
		case strings.HasPrefix(at, "/etc/nginx/template"):
			r.warn(fix, "the mount at %s replaces nginx's template, which Sluice does not read", at)
		default:
			r.warn(fix, "the mount at %s is not carried over", at)
		}
	}

	for _, e := range c.container.Env {
		isSetting := p == kong && strings.HasPrefix(e.Name, "KONG_")
		if !isSetting && !slices.Contains(c.carriedVariables, e.Name) && !isOneOf(e.Name, "POD_NAME POD_NAMESPACE LD_PRELOAD TZ GOMAXPROCS GOMEMLIMIT") {
			r.warn(fixByHand, "the variable %s is not carried over", e.Name)
		}
	}
	if len(c.container.EnvFrom) > 0 {
		r.warn(fixByHand, "envFrom is not carried over")
	}

	r.Harmless = append(r.Harmless, "probes, update strategy and smaller resources (the chart has its own)")
}

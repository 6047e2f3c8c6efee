package oldcontroller

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// controller is a container of the old controller, with its Deployment or DaemonSet.
type controller struct {
	object    *unstructured.Unstructured
	decodeErr error
	replicas  *int32
	pod       corev1.PodTemplateSpec
	container corev1.Container
	flags     map[string]string
	// carriedMounts holds the paths of the mounts that the values or a finding of their own account for.
	carriedMounts []string
	// carriedVariables holds the names of the environment variables that became extraEnv.
	carriedVariables []string
	lua              mountedLua
}

const binaryName = "nginx-ingress-controller"

// newController returns nil if no container of the workload matches.
func newController(u *unstructured.Unstructured, match func(corev1.Container) bool) *controller {
	var spec appsv1.DeploymentSpec
	err := convert(u.Object["spec"], &spec)
	for _, container := range spec.Template.Spec.Containers {
		if match(container) {
			return &controller{object: u, decodeErr: err, replicas: spec.Replicas, pod: spec.Template, container: container, flags: map[string]string{}}
		}
	}
	return nil
}

// asController returns nil if the workload does not run ingress-nginx.
func asController(u *unstructured.Unstructured) *controller {
	isBinary := func(word string) bool { return path.Base(word) == binaryName && !strings.ContainsAny(word, "= ") }
	c := newController(u, func(container corev1.Container) bool {
		return ingressNginx.image.MatchString(container.Image) || slices.ContainsFunc(slices.Concat(container.Command, container.Args), isBinary)
	})
	if c == nil {
		return nil
	}
	command := slices.Concat(c.container.Command, c.container.Args)
	c.flags = parseFlags(c.expand(command[slices.IndexFunc(command, isBinary)+1:]))
	return c
}

// expand replaces $(NAME) as the kubelet does, where the manifest tells the value.
func (c *controller) expand(words []string) (expanded []string) {
	var pairs []string
	for _, e := range slices.Backward(c.container.Env) {
		switch {
		case e.ValueFrom == nil:
			pairs = append(pairs, "$("+e.Name+")", e.Value)
		case e.ValueFrom.FieldRef != nil && e.ValueFrom.FieldRef.FieldPath == "metadata.namespace":
			pairs = append(pairs, "$("+e.Name+")", namespaceOf(c.object))
		}
	}
	replacer := strings.NewReplacer(pairs...)
	for _, word := range words {
		expanded = append(expanded, replacer.Replace(word))
	}
	return expanded
}

// strayWords is the key under which parseFlags records that a word belongs to no flag.
const strayWords = ""

// parseFlags reads --name=value, --name value and --name. The last of a name counts.
func parseFlags(words []string) map[string]string {
	flags := map[string]string{}
	for len(words) > 0 {
		word := words[0]
		words = words[1:]
		name, value, hasValue := strings.Cut(strings.TrimLeft(word, "-"), "=")
		switch {
		case !strings.HasPrefix(word, "-"), strings.Contains(name, " "):
			name = strayWords
		case hasValue:
		case len(words) == 0, strings.HasPrefix(words[0], "-"), booleanFlag.MatchString(name):
			value = "true"
		default:
			value = words[0]
			words = words[1:]
		}

		flags[name] = value
	}

	return flags
}

// booleanFlag matches the flags that do not take the next word, which includes a shell's -c.
var booleanFlag = regexp.MustCompile(`^(enable-|disable-|update-status|report-)|without-class$|by-name$|^[a-z]{0,3}c$`)

func isTrue(text string) bool {
	value, _ := strconv.ParseBool(text)
	return value
}

// port returns the value of a flag that is a port.
func (c *controller) port(flag string, standard int32) int32 {
	port, err := strconv.ParseUint(c.flags[flag], 10, 16)
	if err != nil {
		return standard
	}
	return int32(port)
}

// annotationClass returns the value of kubernetes.io/ingress.class that the controller serves.
func (c *controller) annotationClass() string { return cmp.Or(c.flags["ingress-class"], "nginx") }

// findController chooses the controller that fits the class best, and reports the others.
func (in *Installation) findController() {
	fit := func(c *controller) (score int) {
		if in.servesClass(c, in.class) {
			score += 2
		}
		if c.annotationClass() == in.class {
			score++
		}
		return score
	}

	for _, u := range in.workloads() {
		if c := asController(u); c != nil {
			in.others = append(in.others, c)
		}
	}

	slices.SortStableFunc(in.others, func(a, b *controller) int { return fit(b) - fit(a) })
	if len(in.others) > 0 && fit(in.others[0]) > 0 {
		in.controller = in.others[0]
		in.others = in.others[1:]
		in.reportDecoded(in.controller.object, in.controller.decodeErr)
	}

	for _, c := range in.others {
		if in.servesClass(c, in.class) {
			in.reportSecond(c.object, in.controller)
		} else {
			in.reportForeign(c.object, ingressNginx, append(in.classesOf(c), c.annotationClass())[0])
		}
	}
}

func (in *Installation) workloads() []*unstructured.Unstructured {
	return slices.Concat(in.list("Deployment"), in.list("DaemonSet"))
}

func (in *Installation) reportSecond(u *unstructured.Unstructured, first *controller) {
	in.companions = append(in.companions, u)
	in.report(u).warn("check its manifests on their own with --from", "it serves the class too, but the values are those of %s", nameOf(first.object))
}

func (in *Installation) reportForeign(u *unstructured.Unstructured, p *product, class string) {
	r := in.report(u)
	r.Foreign = true
	r.warn("run again with --ingress_class "+class+"; each controller becomes a release of its own", "it is the %s controller of the class %s", p.name, class)
}

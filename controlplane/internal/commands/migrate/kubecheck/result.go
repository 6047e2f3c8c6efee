package kubecheck

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/migrate/oldcontroller"
)

// Verdict is what the controller would do with an object.
type Verdict string

// Skipped is for an object that is not Sluice's, and Incomplete for one that refers to something outside
// the manifests.
const (
	Served     Verdict = "served"
	Skipped    Verdict = "skipped"
	Incomplete Verdict = "incomplete"
	Different  Verdict = "different"
	Refused    Verdict = "refused"
)

// Verdicts lists the verdicts from best to worst.
var Verdicts = []Verdict{Served, Skipped, Incomplete, Different, Refused}

func (v Verdict) rank() int { return slices.Index(Verdicts, v) }

// Result is the result of Check.
type Result struct {
	Objects []*Checked      `json:"objects"`
	Counts  map[Verdict]int `json:"counts"`
	// UnreadKinds counts the objects of each kind that the controller does not read.
	UnreadKinds map[string]int `json:"unread_kinds"`
	// OtherFiles lists the YAML and JSON files without manifests.
	OtherFiles []string `json:"other_files,omitempty"`
	// Warnings names what could not be checked, and the findings that must not be overlooked.
	Warnings []string `json:"warnings,omitempty"`
	// Values are the Helm values that run Sluice beside the old controller, and TakeoverValues those to add once it is gone.
	Values         map[string]any `json:"values,omitempty"`
	TakeoverValues map[string]any `json:"takeover_values,omitempty"`
	// Steps lists the steps of an in-place takeover.
	Steps []oldcontroller.Step `json:"steps,omitempty"`
	// OnlyKong is set if Kong was found, but nothing of its class.
	OnlyKong bool `json:"-"`

	hasDatabase, bindsHosts bool
}

// ProposeMode makes the values run control planes without a volume, unless something, such as the named plugins, stores state.
func (r *Result) ProposeMode(plugins []string) {
	const warning = "the values run one control plane on a volume, not mode stateless, because of %s; for several, set mode ha"
	if len(r.Values) == 0 {
		return
	}

	switch {
	case r.hasDatabase:
		r.Warnings = append(r.Warnings, fmt.Sprintf(warning, "Kong's stored entities"))
	case r.bindsHosts:
		r.Warnings = append(r.Warnings, fmt.Sprintf(warning, "kubernetes_bind_hosts"))
	case len(plugins) > 0:
		r.Warnings = append(r.Warnings, fmt.Sprintf(warning, "the plugin "+strings.Join(plugins, " and ")))
	default:
		r.Values["mode"] = "stateless"
	}
}

// Checked is an object, or a file that cannot be read, with the worst verdict of its findings.
type Checked struct {
	Kind     string    `json:"kind"`
	Name     string    `json:"name"`
	File     string    `json:"file,omitempty"`
	Verdict  Verdict   `json:"verdict"`
	Findings []Finding `json:"findings,omitempty"`
	// Carried and Harmless list the flags and fields of the old controller that became Helm values, or need none.
	Carried  []string `json:"carried,omitempty"`
	Harmless []string `json:"harmless,omitempty"`
	// Tuning lists the ignored keys of a ConfigMap that do not change behavior.
	Tuning []string `json:"tuning,omitempty"`

	// keys lists the keys of a ConfigMap that the Helm values cover.
	keys []string
	// object is nil for what was not read.
	object *unstructured.Unstructured
}

// Finding is a problem and its remedy.
type Finding struct {
	Message string `json:"message"`
	Fix     string `json:"fix"`
}

func (c *Checked) note(verdict Verdict, message, fix string) {
	if verdict.rank() > c.Verdict.rank() {
		c.Verdict = verdict
	}
	if f := (Finding{message, fix}); !slices.Contains(c.Findings, f) {
		c.Findings = append(c.Findings, f)
	}
}

// fixFor returns the remedy for the reason of an Event, whose message names the field.
func fixFor(reason string, verdict Verdict) string {
	switch {
	case strings.HasPrefix(reason, "Ignored"):
		return "remove it, or replace it with a plugin or setting if you rely on it"
	case strings.Contains(reason, "Conflict"):
		return "remove or change one of the two"
	case strings.Contains(reason, "Backend"):
		return "name an existing Service and one of its ports"
	case strings.Contains(reason, "Certificate"):
		return "create or correct the certificate, or the reference to it"
	case reason == "RefNotPermitted":
		return "create a ReferenceGrant in the namespace of the target"
	case strings.HasPrefix(reason, "NoMatching"), strings.HasPrefix(reason, "NotAllowed"):
		return "make the parent reference and host names agree with the Gateway's listeners"
	case verdict == Refused:
		return "correct or create what is named; replace an unsupported feature with a plugin"
	}
	return "change what is named, unless the difference is acceptable"
}

package migrate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/migrate/kubecheck"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/verdict"
)

// printKubernetes prints what the operator must do, worst first. What needs no action follows only with Options.All.
func printKubernetes(o Options, r *kubecheck.Result) {
	for _, group := range groupObjects(r.Objects, o.All) {
		printGroup(o, group)
	}
	for _, warning := range r.Warnings {
		verdict.PrintLine(o.Report, "Warning: %s", warning)
	}
	for i, step := range r.Steps {
		verdict.PrintLine(o.Report, "Step %d: %s", i+1, step.Action)
		for _, note := range step.Notes {
			verdict.PrintLine(o.Report, "  %s", note)
		}
	}

	if o.All || o.Values == "" {
		printValues(o, "Helm values to run beside the old controller (--values FILE writes them):", r.Values)
	}
	if o.All || o.TakeoverValues == "" {
		printValues(o, "Helm values to add once the old controller has stopped (--takeover-values FILE writes them):", r.TakeoverValues)
	}

	if o.All && len(r.UnreadKinds) > 0 {
		verdict.PrintLine(o.Report, "Kinds that Sluice does not read: %s", formatCounts(r.UnreadKinds))
	}
	if len(r.OtherFiles) > 0 {
		verdict.PrintLine(o.Report, "Files without manifests: %s", strings.Join(r.OtherFiles, ", "))
	}
	if !o.All {
		verdict.PrintLine(o.Report, "--all also lists what is served and carried over.")
	}

	var counts []string
	for _, verdict := range kubecheck.Verdicts {
		counts = append(counts, fmt.Sprintf("%d %s", r.Counts[verdict], verdict))
	}
	verdict.PrintLine(o.Report, "%s. Nothing was changed.", strings.Join(counts, ", "))
}

// groupObjects orders the objects from the worst verdict to the best. Unless all is set, it leaves out the
// served ones, and groups those with the same findings.
func groupObjects(objects []*kubecheck.Checked, all bool) (groups [][]*kubecheck.Checked) {
	for _, v := range slices.Backward(kubecheck.Verdicts) {
		byFindings := map[string]int{}
		for _, object := range objects {
			if object.Verdict != v || (v == kubecheck.Served && !all) {
				continue
			}
			findings := fmt.Sprintf("%q", object.Findings)
			if i, found := byFindings[findings]; found && !all {
				groups[i] = append(groups[i], object)
				continue
			}
			byFindings[findings] = len(groups)
			groups = append(groups, []*kubecheck.Checked{object})
		}
	}
	return groups
}

// printGroup prints objects that have the same verdict and findings.
func printGroup(o Options, group []*kubecheck.Checked) {
	const skippedShown = 3
	for i, object := range group {
		if object.Verdict == kubecheck.Skipped && i == skippedShown {
			verdict.PrintLine(o.Report, "%s: %d more", object.Verdict, len(group)-i)
			break
		}
		name := object.Name
		if object.File != "" {
			name += " (" + object.File + ")"
		}
		verdict.PrintLine(o.Report, "%s: %s %s", object.Verdict, object.Kind, name)
	}

	object := group[0]
	for i, f := range object.Findings {
		verdict.PrintLine(o.Report, "  %s", f.Message)
		if i+1 == len(object.Findings) || object.Findings[i+1].Fix != f.Fix {
			verdict.PrintLine(o.Report, "    fix: %s", f.Fix)
		}
	}

	if !o.All {
		return
	}
	for _, line := range object.Carried {
		verdict.PrintLine(o.Report, "  carried over: %s", line)
	}
	if len(object.Harmless) > 0 {
		verdict.PrintLine(o.Report, "  not needed: %s", strings.Join(object.Harmless, ", "))
	}
	if len(object.Tuning) > 0 {
		verdict.PrintLine(o.Report, "  ignored, but only tuning: %s", strings.Join(object.Tuning, ", "))
	}
}

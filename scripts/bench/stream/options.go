package main

import (
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

type options struct {
	seconds int
	full    bool
	only    []string // empty means all parts
	routes  []int
	nodes   int
	bin     string

	postgresRoutes, kubernetesRoutes int
	consumers, pods                  int

	customers []int
	stores    []string
	counts    countsOptions
}

func (o *options) setParts(list string) error {
	o.only = strings.Split(list, ",")
	for _, name := range o.only {
		if !slices.Contains(partNames(), name) {
			return fmt.Errorf("unknown part %q", name)
		}
	}
	return nil
}

// appendSizes returns the parser of a flag that lists sizes.
func appendSizes(sizes *[]int) func(string) error {
	return func(list string) error {
		for field := range strings.SplitSeq(list, ",") {
			n, err := strconv.Atoi(field)
			if err != nil || n < 1_000 {
				return fmt.Errorf("expected a number of at least 1000, got %q", field)
			}
			*sizes = append(*sizes, n)
		}
		return nil
	}
}

func (o *options) setStore(name string) error {
	if name != boltStore && name != postgresStore {
		return fmt.Errorf("expected %s or %s", boltStore, postgresStore)
	}
	o.stores = append(o.stores, name)
	return nil
}

// orDefault returns the values of a flag, or the defaults if it was not given.
func orDefault[T any](values []T, defaults ...T) []T {
	if values == nil {
		return defaults
	}
	return values
}

func (o *options) wants(part string) bool { return len(o.only) == 0 || slices.Contains(o.only, part) }

// parseOptions parses a command line and refuses what is invalid or would have no effect. Like flag.Parse,
// it exits on a syntax error.
func parseOptions(args []string) (o options, err error) {
	flags := flag.NewFlagSet("bench-stream", flag.ExitOnError)
	flags.IntVar(&o.seconds, "seconds", 240, "about how long all but the PostgreSQL, consumer, sizing and Kubernetes rows may take; what does not fit is named")
	flags.BoolVar(&o.full, "full", false, "measure with a million routes as well, and more often; takes half an hour and 12 GB")
	flags.Func("only", "run only these parts, separated by commas: "+strings.Join(partNames(), ", "), o.setParts)
	flags.Func("routes", "numbers of routes to measure with, separated by commas (default 1000,100000)", appendSizes(&o.routes))
	flags.IntVar(&o.nodes, "nodes", 5000, "how many nodes the largest fleet has")
	flags.StringVar(&o.bin, "bin", "bin", "folder of the built programs")
	flags.IntVar(&o.postgresRoutes, "postgres-routes", 100_000, "how many routes the PostgreSQL rows are measured with, at least 100")
	flags.IntVar(&o.kubernetesRoutes, "kubernetes-routes", 5000, "how many HTTPRoutes the Kubernetes rows are measured with, at least 50")
	flags.IntVar(&o.consumers, "consumers", activeKeys, "how many consumers a data plane's memory is measured with; the goals are for 1000000")
	flags.IntVar(&o.pods, "pods", 1000, "how many data planes come and go in the part pods, which runs only on request")
	flags.Func("customers", "numbers of customers in the parts admin (default 10000,100000) and counts (default 200000)", appendSizes(&o.customers))
	flags.Func("store", "bbolt or postgres, the store of the parts admin (default both) and counts (default bbolt)", o.setStore)
	o.counts.define(flags)

	_ = flags.Parse(args)
	if flags.NArg() > 0 {
		return o, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}

	problems := []error{
		atLeast("seconds", o.seconds, 1), atLeast("nodes", o.nodes, 1), atLeast("consumers", o.consumers, 1), atLeast("pods", o.pods, livePods),
		atLeast("postgres-routes", o.postgresRoutes, 100), atLeast("kubernetes-routes", o.kubernetesRoutes, fewRoutes), o.counts.check(),
	}

	var sized []string
	for _, part := range benchmarkParts {
		sized = append(sized, part.name)
	}
	partsOfFlag := map[string][]string{
		"routes": sized, "nodes": {"latency", "fleet"}, "postgres-routes": {postgresPart}, "kubernetes-routes": {kubernetesPart},
		"consumers": {consumersPart},
	}
	requestedPartsOfFlag := map[string][]string{
		"pods": {podsPart}, "customers": {adminPart, countsPart}, "store": {adminPart, countsPart},
		"cases": {countsPart}, "distances": {countsPart}, "rate": {countsPart}, "length": {countsPart}, "outage": {countsPart}, "window": {countsPart},
	}
	isRequested := func(part string) bool { return slices.Contains(o.only, part) }
	flags.Visit(func(f *flag.Flag) {
		if parts := requestedPartsOfFlag[f.Name]; parts != nil && !slices.ContainsFunc(parts, isRequested) {
			problems = append(problems, fmt.Errorf("-%s: needs -only %s", f.Name, strings.Join(parts, " or ")))
		}
		if parts := partsOfFlag[f.Name]; parts != nil && !slices.ContainsFunc(parts, o.wants) {
			problems = append(problems, fmt.Errorf("-%s: applies only to the parts %s", f.Name, strings.Join(parts, ", ")))
		}
	})

	slices.Sort(o.customers)

	if o.routes == nil {
		o.routes = []int{1_000, 100_000}
	}
	if o.full {
		o.routes = append(o.routes, 1_000_000)
	}
	slices.Sort(o.routes)
	o.routes = slices.Compact(o.routes)
	if slices.Max(o.routes) >= 1_000_000 {
		o.seconds = max(o.seconds, 3600)
	}

	o.bin, err = filepath.Abs(o.bin)
	return o, errors.Join(append(problems, err, o.checkSelection())...)
}

func atLeast(name string, value, least int) error {
	if value < least {
		return fmt.Errorf("-%s: expected at least %d, got %d", name, least, value)
	}
	return nil
}

// unmetNeed says what a part needs of -routes, or returns "" if it can be measured.
func (o *options) unmetNeed(part benchmarkPart) string {
	switch {
	case part.name == "memory" && len(o.routes) < 2:
		return "needs two numbers in -routes"
	case slices.ContainsFunc(o.routes, part.appliesTo):
		return ""
	case part.routes == largeSizes:
		return "needs a number above 1000 in -routes"
	}
	return fmt.Sprintf("needs %d in -routes", part.routes)
}

// checkSelection returns an error if none of the selected parts can be measured.
func (o *options) checkSelection() error {
	var unmet []string
	for _, part := range benchmarkParts {
		if needs := o.unmetNeed(part); o.wants(part.name) && needs != "" {
			unmet = append(unmet, part.name+" "+needs)
		}
	}
	if len(o.only) > 0 && len(unmet) == len(slices.Compact(slices.Sorted(slices.Values(o.only)))) {
		return fmt.Errorf("-only: nothing to measure: %s", strings.Join(unmet, "; "))
	}
	return nil
}

// checkBinaries checks that -bin holds both planes. The Kubernetes sandbox looks for what it needs there itself.
func (o *options) checkBinaries() error {
	if slices.Equal(o.only, []string{kubernetesPart}) {
		return nil
	}
	for _, name := range []string{"sluice-controlplane", "sluice-dataplane"} {
		if _, err := exec.LookPath(filepath.Join(o.bin, name)); err != nil {
			return fmt.Errorf("-bin: %w", err)
		}
	}
	return nil
}

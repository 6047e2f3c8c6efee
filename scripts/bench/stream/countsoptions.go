package main

import (
	"errors"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// countsOptions are the options of the part counts.
type countsOptions struct {
	cases          []string
	distances      []time.Duration // round trips
	rate           int
	length, outage time.Duration
	window         string // the shortest of the three
}

// define sets the defaults and adds the flags.
func (o *countsOptions) define(flags *flag.FlagSet) {
	o.cases = []string{"stop", "outage", "kill"}
	o.distances = []time.Duration{0, 30 * time.Millisecond, 100 * time.Millisecond, 300 * time.Millisecond}
	flags.Func("cases", "the cases of the part counts (default stop,outage,kill)", o.setCases)
	flags.Func("distances", "round trips to the control plane in the part counts, in ms (default 0,30,100,300)", o.setDistances)
	flags.IntVar(&o.rate, "rate", 5000, "requests per second in the part counts")
	flags.DurationVar(&o.length, "length", 20*time.Second, "how long the load of the part counts continues after each customer's first request")
	flags.DurationVar(&o.outage, "outage", time.Minute, "how long the control plane is down in the part counts")
	flags.StringVar(&o.window, "window", "hour", "the window that the part counts limits besides day and month: hour or minute")
}

func (o *countsOptions) setCases(list string) error {
	o.cases = strings.Split(list, ",")
	for _, name := range o.cases {
		if countsCases[name] == nil {
			return fmt.Errorf("expected stop, outage or kill, got %q", name)
		}
	}
	return nil
}

func (o *countsOptions) setDistances(list string) error {
	o.distances = nil
	for field := range strings.SplitSeq(list, ",") {
		ms, err := strconv.ParseUint(field, 10, 16)
		if err != nil {
			return fmt.Errorf("expected milliseconds, got %q", field)
		}
		o.distances = append(o.distances, time.Duration(ms)*time.Millisecond)
	}
	return nil
}

func (o *countsOptions) check() error {
	problems := []error{atLeast("rate", o.rate, 1), atLeast("length", int(o.length.Seconds()), 1), atLeast("outage", int(o.outage.Seconds()), 1)}
	if o.window != "hour" && o.window != "minute" {
		problems = append(problems, fmt.Errorf("-window: expected hour or minute, got %q", o.window))
	}
	return errors.Join(problems...)
}

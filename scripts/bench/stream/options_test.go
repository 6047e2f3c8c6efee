package main

import (
	"strings"
	"testing"
)

func TestOptions(t *testing.T) {
	for line, want := range map[string]string{
		"-seconds 240 -full": "",
		"-only size,latency,fleet,disk,memory,batch -nodes 10 -routes 1000": "",
		"-only size,disk,memory -routes 1000,1000000":                       "",
		"-only sizing":                           "",
		"-only postgres -postgres-routes 100":    "",
		"-only kubernetes -kubernetes-routes 50": "",

		"-only counts -customers 20000 -store postgres -cases kill -distances 0,300 -window minute": "",

		"-only counts -window day":  "-window: expected",
		"-only admin -rate 1000":    "-rate: needs -only counts",
		"-only size -routes 1000":   "size needs a number above 1000",
		"-only memory -routes 2000": "memory needs two numbers",
		"-only fleet -routes 2000":  "fleet needs 1000",
		"-only fleet -nodes -1":     "-nodes: expected",
		"-only size -nodes 5":       "-nodes: applies only",
		"-only sizing -routes 1000": "-routes: applies only",
		"-postgres-routes 99":       "-postgres-routes: expected",
		"-consumers 0":              "-consumers: expected",
		"-only size -consumers 5":   "-consumers: applies only",
		"-customers 1000":           "-customers: needs -only admin",
		"-only effect -store bbolt": "-store: needs -only admin",
		"-seconds 0":                "-seconds: expected",
		"-only size extra -nodes x": `unexpected argument "extra"`,
	} {
		_, err := parseOptions(strings.Fields(line))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}

func TestSkippedPartsAreNotMeasurements(t *testing.T) {
	var b bench
	if b.o.only = []string{sizingPart}; !b.hasMeasured() {
		t.Error("the sizing part ran, but does not count")
	}
	if b.o.only = []string{kubernetesPart}; !b.hasMeasured() {
		t.Error("the Kubernetes part ran, but does not count")
	}
	if b.table.skip(kubernetesPart, "", "needs root"); b.hasMeasured() {
		t.Error("a skipped part counts")
	}
	if b.table.add("write", "", goal{}, 1, "ms", "", ""); !b.hasMeasured() {
		t.Error("a result does not count")
	}
}

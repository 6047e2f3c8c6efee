package health

import (
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
)

func TestMarkEndsOnceChecksHaveUndoneItEverywhere(t *testing.T) {
	at := func(ip, health, why string) addressHealth {
		return addressHealth{IP: ip, Port: 80, Health: health, lastChange: lastChange{Why: why}}
	}
	held := at("::1", unhealthy, byHand)
	revived := at("::1", healthy, "checks")
	otherHeld := at("::2", unhealthy, byHand)

	type nodes = map[string][]addressHealth
	for name, c := range map[string]struct {
		address string
		nodes   nodes
		want    bool
	}{
		"no node":                  {"", nil, false},
		"in effect":                {"", nodes{"a": {held}}, false},
		"undone":                   {"", nodes{"a": {revived}, "b": {revived}}, true},
		"undone, then failed":      {"", nodes{"a": {at("::1", unhealthy, "traffic")}}, true},
		"in effect on one node":    {"", nodes{"a": {revived}, "b": {held}}, false},
		"a node without the mark":  {"", nodes{"behind": {revived}}, false},
		"never applied":            {"", nodes{"a": {at("::1", healthy, "")}}, false},
		"in effect at one address": {"", nodes{"a": {revived, otherHeld}}, false},
		"its address is undone":    {"[::1]:80", nodes{"a": {revived, otherHeld}}, true},
		"another one is undone":    {"[::2]:80", nodes{"a": {revived, otherHeld}}, false},
	} {
		report := Report{nodes: map[string]map[string]targetHealth{}}
		for id, addresses := range c.nodes {
			report.nodes[id] = map[string]targetHealth{"t": {Addresses: addresses}}
		}
		mark := &watchedMark{TargetMark: entity.TargetMark{Target: &entity.Ref{ID: "t"}, Address: c.address}, revision: 5}
		if got := report.hasUndone(mark, map[string]uint64{"a": 5, "b": 6, "behind": 4}); got != c.want {
			t.Errorf("%s: hasUndone = %t, want %t", name, got, c.want)
		}
	}
}

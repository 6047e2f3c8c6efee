package main

import (
	"encoding/json"
	"math/rand/v2"
	"testing"
)

func TestAPIBodiesVaryAndHaveTheirSize(t *testing.T) {
	for _, c := range []struct {
		traffic apiTraffic
		size    int
	}{{apiSmallJSON, 1000}, {apiMediumJSON, 10_000}, {apiLargeJSON, 100_000}, {apiLargeText, 100_000}} {
		seen := map[string]bool{}
		for n := range uint64(5) {
			_, body := c.traffic.generate(apiValues{rand.New(rand.NewPCG(1, n))}, "")
			if !json.Valid([]byte(body)) || seen[body] || len(body) < c.size-300 || len(body) > c.size+400 {
				t.Errorf("%s: body %d is invalid, repeated or of the wrong size, %d bytes: %.200s", c.traffic.name, n, len(body), body)
			}
			seen[body] = true
		}
	}
}

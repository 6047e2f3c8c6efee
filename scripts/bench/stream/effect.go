package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"time"
)

// effectPart is the name of the benchmark of X-Sluice-Effect. It runs only on request.
const effectPart = "effect"

// measureEffect measures what a write of one path costs the data plane that explains it.
func (b *bench) measureEffect(ctx context.Context) error {
	sizes := []int{1_000, 10_000}
	var medians []time.Duration
	for _, routes := range sizes {
		costs, err := b.effectCosts(ctx, routes)
		if err != nil {
			return fmt.Errorf("the effect with %s routes: %w", formatCount(routes), err)
		}

		size := formatCount(routes) + " routes"
		b.table.add("a node's first X-Sluice-Effect", size, goal{}, toMilliseconds(costs[0]), "ms", "", "the data plane's CPU time")
		medians = append(medians, quantile(costs[1:], 0.5))
	}

	b.addGrowth("X-Sluice-Effect of one path", "routes", sizes, medians, "the data plane's median CPU time, with applying the write")
	return nil
}

func (b *bench) effectCosts(ctx context.Context, routes int) (costs []time.Duration, err error) {
	p, err := startPlanes(ctx, filepath.Join(b.dir, effectPart), b.o.bin, routes, typicalConfig(0))
	defer func() { err = errors.Join(err, p.stop()) }()
	if err != nil {
		return nil, err
	}

	p.header = http.Header{"X-Sluice-Effect": {"true"}}
	for round := range 1 + jobRounds {
		cost, err := cpuDuring(p.data, func() error { return p.explainNewPath(ctx, fmt.Sprint("/moved/", round)) })
		if err != nil {
			return nil, err
		}
		costs = append(costs, cost)
	}
	return costs, nil
}

func (p *planes) explainNewPath(ctx context.Context, path string) error {
	_, header, err := p.sendRequest(ctx, "PATCH", "http://"+p.admin+"/routes/r1", map[string]any{"paths": []string{path}}, 200)
	if err != nil {
		return err
	}
	if lines := strings.Join(header.Values("X-Sluice-Effect"), "\n"); !strings.Contains(lines, path) {
		return fmt.Errorf("the effect does not show %s: %s", path, lines)
	}
	return nil
}

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// jobRounds is how often a small job runs.
const jobRounds = 7

// smallJob is a call whose input and result do not depend on the size of the store.
type smallJob struct {
	name string
	run  func(s *adminStore, ctx context.Context, round int) error
}

var smallJobs = []smallJob{
	{"apply of one route with select_tags", (*adminStore).applyOneRoute},
	{"?merge=1 of one consumer", (*adminStore).mergeOneConsumer},
	readJob("/"),
	readJob("/routes/keyed/plugin-chain"),
	readJob("/consumers?tags=customer,org77"),
	readJob("/consumers?tags=org77,customer"),
	{"the Usage page", (*adminStore).readUsagePage},
}

func readJob(path string) smallJob {
	return smallJob{"GET " + path, func(s *adminStore, ctx context.Context, _ int) error {
		_, _, err := s.sendRequest(ctx, "GET", "http://"+s.admin+path, nil, 200)
		return err
	}}
}

func (s *adminStore) applyOneRoute(ctx context.Context, round int) error {
	const document = `{"_format_version":"3.0","_info":{"select_tags":["team"]},
		"services":[{"name":"team","host":"127.0.0.1","routes":[{"name":"team","paths":["/team/%d"]}]}]}`
	file := filepath.Join(s.dir, "team.json")
	if err := os.WriteFile(file, fmt.Appendf(nil, document, round), 0o600); err != nil {
		return err
	}

	_, err := s.runCommand(ctx, s.remote("apply", "--yes", file), sampleInterval, func(int) error { return nil })
	return err
}

func (s *adminStore) mergeOneConsumer(ctx context.Context, round int) error {
	document := fmt.Sprintf(`{"_format_version":"3.0","consumers":[{"username":"new%d","keyauth_credentials":[{"key":"new%[1]d"}]}]}`, round)
	_, _, err := s.sendRequest(ctx, "POST", "http://"+s.admin+"/config?merge=1", strings.NewReader(document), 200)
	return err
}

// recordUsage sends a request for each customer, up to activeKeys, through a data plane that then exits.
func (s *adminStore) recordUsage(ctx context.Context) error {
	if err := s.addDataPlane(ctx); err != nil {
		return err
	}
	active := min(s.customers, activeKeys)
	if _, err := s.useKeys(ctx, active, 1, 1); err != nil {
		return err
	}

	err := poll(ctx, 3*time.Minute, func() error {
		time.Sleep(time.Second) // the call may read every customer
		page, err := s.usagePage(ctx)
		if err == nil && page.Total.Consumers < active {
			return fmt.Errorf("%d of %d customers have usage", page.Total.Consumers, active)
		}
		return err
	}, s.control, s.data)
	return errors.Join(err, s.data.Stop(time.Minute))
}

type usagePage struct {
	Data  []struct{ Consumer struct{ ID string } }
	Total struct{ Consumers int }
}

func (s *adminStore) usagePage(ctx context.Context) (page usagePage, err error) {
	body, _, err := s.sendRequest(ctx, "GET", "http://"+s.admin+"/usage?size=50&sort_by=requests&sort_desc=true", nil, 200)
	if err != nil {
		return page, err
	}
	err = json.Unmarshal(body, &page)
	return page, err
}

// readUsagePage makes the calls of the web UI's page: the first consumers, and then their quotas.
func (s *adminStore) readUsagePage(ctx context.Context, _ int) error {
	page, err := s.usagePage(ctx)
	if err != nil {
		return err
	}

	var ids []string
	for _, row := range page.Data {
		ids = append(ids, row.Consumer.ID)
	}
	_, _, err = s.sendRequest(ctx, "GET", "http://"+s.admin+"/usage/quotas?consumers="+strings.Join(ids, ","), nil, 200)
	return err
}

// costOf returns the control plane's median CPU time for a job. Each round follows a write, which invalidates cached results.
func (s *adminStore) costOf(ctx context.Context, job smallJob) (time.Duration, error) {
	var costs []time.Duration
	for round := range jobRounds {
		body := map[string]any{"custom_id": fmt.Sprint(time.Now().UnixNano())}
		if _, _, err := s.sendRequest(ctx, "PATCH", "http://"+s.admin+"/consumers/c0", body, 200); err != nil {
			return 0, err
		}

		cost, err := cpuDuring(s.control, func() error { return job.run(s, ctx, round) })
		if err != nil {
			return 0, err
		}
		costs = append(costs, cost)
	}
	return quantile(costs, 0.5), nil
}

// cpuDuring returns the CPU time that a process spends during a call.
func cpuDuring(p *process.Process, call func() error) (time.Duration, error) {
	settled := func() (resourceUsage, error) {
		time.Sleep(sampleInterval) // the kernel's count lags for a thread that still runs
		return usageOf(p)
	}

	before, err := settled()
	if err != nil {
		return 0, err
	}
	if err := call(); err != nil {
		return 0, err
	}
	after, err := settled()
	return after.cpu - before.cpu, err
}

// addGrowth adds a row for the ratio of each cost to the one before, or for the cost itself if there is only one.
func (b *bench) addGrowth(name, unit string, sizes []int, costs []time.Duration, method string) {
	if len(sizes) == 1 {
		b.table.add(name, formatCount(sizes[0])+" "+unit, goal{}, toMilliseconds(costs[0]), "ms", "", method)
	}
	for i := 1; i < len(sizes); i++ {
		small := toMilliseconds(costs[i-1])
		large := toMilliseconds(costs[i])
		size := formatCount(sizes[i-1]) + " to " + formatCount(sizes[i]) + " " + unit
		b.table.add(name, size, goal{target: 2}, large/small, "times", formatNumber(small)+" to "+formatNumber(large)+" ms", method)
	}
}

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// result holds all measurements of a benchmark run.
type result struct {
	Machine     map[string]string `json:"machine"`
	Connections int               `json:"connections"`
	Rounds      int               `json:"rounds"`
	Seconds     int               `json:"seconds_each"`
	Rate        float64           `json:"fixed_rate"`
	Rows        []*row            `json:"rows"`
	Flows       []*flowRow        `json:"flows,omitempty"`
	Low         []latencyRow      `json:"latency_at_low_load,omitempty"`
	Idle        []idleRow         `json:"idle_connections,omitempty"`
	Scale       []scaleRow        `json:"many_routes,omitempty"`
	Changes     []*changesRow     `json:"changes,omitempty"`
	Write       writeStats        `json:"writes"`
}

// row is a test case with one measurement per round.
type row struct {
	ID         string        `json:"id"`
	Base       string        `json:"baseline,omitempty"`
	Name       string        `json:"case"`
	Proxy      proxyKind     `json:"proxy"`
	TLS        bool          `json:"tls"`
	Target     float64       `json:"target_ratio,omitempty"`
	UserTarget float64       `json:"target_user_ratio,omitempty"`
	Runs       []measurement `json:"runs"`
	// Medians over the rounds. Ratios are relative to the baseline in the same round.
	CPU       float64 `json:"cpu_us_per_request"`
	CPURatio  spread  `json:"cpu_to_baseline"`
	User      float64 `json:"user_cpu_us_per_request"`
	UserRatio spread  `json:"user_cpu_to_baseline"`
	PerSecond float64 `json:"requests_per_second"`
	RateRatio float64 `json:"requests_to_baseline"`
	P50       float64 `json:"p50_us"`
	P99       float64 `json:"p99_us"`
	FixedP99  float64 `json:"fixed_rate_p99_us"`
}

func (r *result) add(c testCase, m measurement) {
	for _, known := range r.Rows {
		if known.Name == c.name && known.Proxy == c.proxy {
			known.Runs = append(known.Runs, m)
			return
		}
	}
	r.Rows = append(r.Rows, &row{ID: c.id, Base: c.base, Name: c.name, Proxy: c.proxy, TLS: c.tls, Target: c.target, UserTarget: c.userTarget, Runs: []measurement{m}})
}

// baseline returns the row that a row is compared with. The default is the first row, plain nginx.
func (r *result) baseline(compared *row) *row {
	return r.Rows[max(0, slices.IndexFunc(r.Rows, func(candidate *row) bool { return candidate.ID == compared.Base }))]
}

// summarize computes the medians.
func (r *result) summarize() {
	for _, current := range r.Rows {
		base := r.baseline(current)
		over := func(value func(i int) float64) float64 {
			values := make([]float64, len(current.Runs))
			for i := range values {
				values[i] = value(i)
			}
			return median(values)
		}
		current.CPU = over(func(i int) float64 { return current.Runs[i].CPU })
		current.PerSecond = over(func(i int) float64 { return current.Runs[i].PerSecond })
		current.P50 = over(func(i int) float64 { return current.Runs[i].P50 })
		current.P99 = over(func(i int) float64 { return current.Runs[i].P99 })
		current.FixedP99 = over(func(i int) float64 { return current.Runs[i].FixedP99 })
		current.User = over(func(i int) float64 { return current.Runs[i].User })
		current.CPURatio = spreadOf(len(current.Runs), func(i int) float64 { return current.Runs[i].CPU / base.Runs[i].CPU })
		current.UserRatio = spreadOf(len(current.Runs), func(i int) float64 { return current.Runs[i].User / base.Runs[i].User })
		current.RateRatio = over(func(i int) float64 { return current.Runs[i].PerSecond / base.Runs[i].PerSecond })
	}
}

// spread summarizes a value over the rounds.
type spread struct {
	Median float64 `json:"median"`
	Min    float64 `json:"min"`
	Max    float64 `json:"max"`
}

func spreadOf(rounds int, value func(round int) float64) spread {
	values := make([]float64, rounds)
	for i := range values {
		values[i] = value(i)
	}
	return spread{median(values), slices.Min(values), slices.Max(values)}
}

func (s spread) String() string { return fmt.Sprintf("%.2f (%.2f-%.2f)", s.Median, s.Min, s.Max) }

func formatGoal(ratio float64) string {
	if ratio == 0 {
		return "-"
	}
	return fmt.Sprintf("%.2f", ratio)
}

func median(values []float64) float64 {
	slices.Sort(values)
	middle := len(values) / 2
	if len(values)%2 == 1 {
		return values[middle]
	}
	return (values[middle-1] + values[middle]) / 2
}

func (r *result) print(out io.Writer) {
	r.summarize()
	_, _ = fmt.Fprintf(out, "\n%s, %s, %s; %d connections, medians of %d rounds of %d s\n\n",
		r.Machine["cpu"], r.Machine["cores"]+" cores", r.Machine["commit"], r.Connections, r.Rounds, r.Seconds)
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	_, _ = fmt.Fprintln(table, "case\tbaseline\tCPU us/request\tratio (min-max)\tgoal\tuser us/request\tratio (min-max)\tgoal\trequests/s\tratio\tfixed-rate p99 us\t")
	for _, current := range r.Rows {
		_, _ = fmt.Fprintf(table, "%s\t%s\t%.1f\t%s\t%s\t%.1f\t%s\t%s\t%.0f\t%.2f\t%.0f\t\n",
			current.ID, r.baseline(current).ID, current.CPU, current.CPURatio, formatGoal(current.Target),
			current.User, current.UserRatio, formatGoal(current.UserTarget), current.PerSecond, current.RateRatio, current.FixedP99)
	}
	_ = table.Flush()
}

// printMarkdown prints the summarized rows in the format of docs/performance.md.
func (r *result) printMarkdown(out io.Writer) {
	_, _ = fmt.Fprintf(out, "\n%s, %s cores, %s. Medians of %d rounds of %d s; p99 at %.0f requests per second.\n\n",
		r.Machine["cpu"], r.Machine["cores"], r.Machine["go"], r.Rounds, r.Seconds, r.Rate)
	_, _ = fmt.Fprint(out, "| id | case | CPU per request | ratio | user mode | ratio | compared with | p99 |\n|---|---|---:|---:|---:|---:|---|---:|\n")
	for _, current := range r.Rows {
		p99 := "-"
		if current.FixedP99 > 0 {
			p99 = fmt.Sprintf("%.2f ms", current.FixedP99/1000)
		}
		_, _ = fmt.Fprintf(out, "| `%s` | %s: %s | %.1f µs | %s | %.1f µs | %s | `%s` | %s |\n",
			current.ID, current.Proxy, current.Name, current.CPU, current.CPURatio, current.User, current.UserRatio, r.baseline(current).ID, p99)
	}
}

// printOthers prints the results that follow the main table.
func (r *result) printOthers(out io.Writer) {
	printFlows(out, r.Flows)
	printLowLoad(out, r.Low)
	printIdleMemory(out, r.Idle)
	printScale(out, r.Scale)
	printChanges(out, r.Changes)
	_, _ = fmt.Fprintf(out, "\n%d new routes: Admin API answers in %.1f ms, and the route serves %.1f ms later (medians; 90 of 100 within %.1f ms; goal 20 ms)\n",
		r.Write.Count, r.Write.AdminP50, r.Write.ServedP50, r.Write.ServedP90)
}

func (r *result) save(folder string) error {
	data, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	path := filepath.Join(folder, time.Now().UTC().Format("2006-01-02T1504")+"-"+r.Machine["commit"]+".json")
	fmt.Println("wrote", path)
	return os.WriteFile(path, append(data, '\n'), 0o644)
}

// machineInfo describes the hardware and software that the results depend on.
func machineInfo() map[string]string {
	out := map[string]string{
		"cores": fmt.Sprint(runtime.NumCPU()), "go": runtime.Version(), "cpu": "unknown CPU", "commit": "no commit",
		"nginx": firstOutputLine("nginx", "-v"), "haproxy": firstOutputLine("haproxy", "-v"),
	}
	if info, err := os.ReadFile("/proc/cpuinfo"); err == nil {
		for line := range strings.Lines(string(info)) {
			if name, model, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == "model name" {
				out["cpu"] = strings.TrimSpace(model)
				break
			}
		}
	}
	if load, err := os.ReadFile("/proc/loadavg"); err == nil {
		out["load_before"] = strings.Fields(string(load))[0]
	}
	if commit, err := exec.Command("git", "rev-parse", "--short=12", "HEAD").Output(); err == nil {
		out["commit"] = strings.TrimSpace(string(commit))
	}
	return out
}

func firstOutputLine(name string, args ...string) string {
	path, err := findExecutable(name)
	if err != nil {
		return ""
	}
	out, err := exec.Command(path, args...).CombinedOutput()
	if err != nil {
		return ""
	}
	line, _, _ := strings.Cut(string(out), "\n")
	return line
}

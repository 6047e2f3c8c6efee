package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
	"github.com/sluice-gateway/sluice/scripts/e2e/relay"
)

// planes is a control plane and one data plane with a generated configuration.
type planes struct {
	dir, bin              string
	admin, stream         string
	proxy, status         string
	routes                int // number of routes loaded
	control, data         *process.Process
	relay                 *relay.Relay // between the two planes
	http                  *http.Client
	controlArgs, dataArgs []string
	controlEnv            []string    // added to the environment
	header                http.Header // sent with every request
	loadTime              time.Duration
	servingSince          time.Time // when the data plane first responded
}

// routesPerService is the number of routes of each service.
const routesPerService = 100

// newPlanes chooses the addresses and settings of planes, and starts neither.
func newPlanes(dir, bin string, routes int, settings ...string) *planes {
	p := &planes{
		dir:    dir,
		bin:    bin,
		admin:  process.FreeAddress(),
		stream: process.FreeAddress(),
		proxy:  process.FreeAddress(),
		status: process.FreeAddress(),
		routes: routes,
		http:   &http.Client{Timeout: 20 * time.Minute, Transport: &http.Transport{MaxIdleConnsPerHost: 64}},
	}
	control := filepath.Join(dir, "cp")
	p.controlArgs = []string{"--prefix", control, "--admin_listen", p.admin, "--cluster_listen", p.stream, "--status_listen", "off", "--log_level", "warn"}
	p.controlArgs = append(p.controlArgs, settings...)
	return p
}

// startPlanes starts both planes and loads the configuration that write generates for the given number of
// routes. That configuration must respond to /s0/r0.
func startPlanes(ctx context.Context, dir, bin string, routes int, write func(w io.Writer, routes int), settings ...string) (*planes, error) {
	p := newPlanes(dir, bin, routes, settings...)
	if err := p.startControl(ctx); err != nil {
		return p, err
	}
	began := time.Now()
	if err := p.loadConfig(ctx, write); err != nil {
		return p, err
	}
	p.loadTime = time.Since(began)
	if err := p.addDataPlane(ctx); err != nil {
		return p, err
	}
	return p, p.waitIdle(ctx)
}

// addDataPlane starts the data plane for the first time.
func (p *planes) addDataPlane(ctx context.Context) error {
	var err error
	if p.relay, err = relay.New(p.stream); err != nil {
		return err
	}
	p.dataArgs = []string{
		"--prefix", filepath.Join(p.dir, "dp"), "--proxy_listen", p.proxy, "--status_listen", p.status, "--cluster_control_plane", p.relay.Address(),
		"--proxy_access_log", "off", "--log_level", "warn", "--nginx_http_keepalive_requests", "1000000000",
		"--cluster_cert", p.certificate(), "--cluster_cert_key", p.key(),
	}
	return p.startData(ctx)
}

// waitIdle waits up to a minute until both planes are idle, apart from the background integrity scan.
// After applying a configuration, a node still writes it to disk and frees the input. Work that takes
// longer is included in the measurement.
func (p *planes) waitIdle(ctx context.Context) error {
	const window, share, windows = 3 * time.Second, 0.15, 20
	var before [2]time.Duration
	ticker := time.NewTicker(window)
	defer ticker.Stop()

	for range windows {
		busy := false
		for i, proc := range []*process.Process{p.control, p.data} {
			u, err := usageOf(proc)
			if err != nil {
				return err
			}
			busy = busy || (u.cpu-before[i]).Seconds() > share*window.Seconds()
			before[i] = u.cpu
		}
		if !busy {
			return nil
		}

		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		}
	}

	return nil
}

func (p *planes) certificate() string { return filepath.Join(p.dir, "cp", process.ClusterCert) }
func (p *planes) key() string         { return filepath.Join(p.dir, "cp", process.ClusterKey) }

func (p *planes) startControl(ctx context.Context) (err error) {
	p.control, err = process.Start(process.Options{
		Name: "sluice-controlplane",
		Path: filepath.Join(p.bin, "sluice-controlplane"),
		Args: p.controlArgs,
		Env:  append(process.Environ(), p.controlEnv...),
	})
	if err != nil {
		return err
	}
	return poll(ctx, 5*time.Minute, func() error {
		_, _, err := p.sendRequest(ctx, "GET", "http://"+p.admin+"/", nil, 200)
		return err
	}, p.control)
}

func (p *planes) startData(ctx context.Context) (err error) {
	p.data, err = process.Start(process.Options{Name: "sluice-dataplane", Path: filepath.Join(p.bin, "sluice-dataplane"), Args: p.dataArgs})
	if err != nil {
		return err
	}
	return poll(ctx, 5*time.Minute, func() error {
		_, _, err := p.sendRequest(ctx, "GET", "http://"+p.proxy+"/s0/r0", nil, 200)
		p.servingSince = time.Now()
		return err
	}, p.data)
}

// stop kills both planes and removes their files.
func (p *planes) stop() error {
	var errs []error
	for _, proc := range []*process.Process{p.data, p.control} {
		if proc != nil {
			proc.Kill()
		}
	}
	if p.relay != nil {
		errs = append(errs, p.relay.Close())
	}
	return errors.Join(append(errs, os.RemoveAll(p.dir))...)
}

func poll(ctx context.Context, timeout time.Duration, check func() error, alive ...*process.Process) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return process.Poll(ctx, check, alive...)
}

// sendRequest sends a request and fails unless the response has the given status.
func (p *planes) sendRequest(ctx context.Context, method, url string, body any, status int) ([]byte, http.Header, error) {
	var reader io.Reader
	switch b := body.(type) {
	case nil:
	case io.Reader:
		reader = b
	default:
		encoded, err := json.Marshal(body)
		if err != nil {
			return nil, nil, err
		}
		reader = bytes.NewReader(encoded)
	}

	r, err := http.NewRequestWithContext(ctx, method, url, reader)
	if err != nil {
		return nil, nil, err
	}
	maps.Copy(r.Header, p.header)
	if reader != nil {
		r.Header.Set("Content-Type", "application/json")
	}

	resp, err := p.http.Do(r)
	if err != nil {
		return nil, nil, err
	}
	data, err := io.ReadAll(resp.Body)
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return nil, nil, err
	}
	if resp.StatusCode != status {
		return nil, nil, fmt.Errorf("%s %s: status %d, want %d: %.300s", method, url, resp.StatusCode, status, data)
	}
	return data, resp.Header, nil
}

// updateRoute updates one route. It returns the new revision, when the response arrived and how long
// the write took.
func (p *planes) updateRoute(ctx context.Context, i int) (revision uint64, written time.Time, took time.Duration, err error) {
	i %= p.routes
	began := time.Now()
	_, header, err := p.sendRequest(ctx, "PATCH", fmt.Sprintf("http://%s/routes/r%d-%d", p.admin, i/routesPerService, i%routesPerService), map[string]any{
		"tags": []string{"t" + strconv.FormatInt(began.UnixNano(), 36)},
	}, 200)
	written = time.Now()
	if err != nil {
		return 0, written, 0, err
	}
	revision, err = strconv.ParseUint(header.Get("X-Sluice-Revision"), 10, 64)
	return revision, written, written.Sub(began), err
}

// nodePosition returns the revision and root hash of the configuration that the data plane serves.
func (p *planes) nodePosition(ctx context.Context) (position, error) {
	data, _, err := p.sendRequest(ctx, "GET", "http://"+p.status+"/status", nil, 200)
	if err != nil {
		return position{}, err
	}
	var s struct {
		Configuration struct {
			Position position `json:"position"`
		} `json:"configuration"`
	}
	err = json.Unmarshal(data, &s)
	return s.Configuration.Position, err
}

// waitRevision waits until the data plane serves the revision.
func (p *planes) waitRevision(ctx context.Context, revision uint64) (position, error) {
	var at position
	err := poll(ctx, time.Minute, func() (err error) {
		if at, err = p.nodePosition(ctx); err != nil {
			return err
		}
		if at.Revision < revision {
			return fmt.Errorf("the data plane serves %d, not %d", at.Revision, revision)
		}
		return nil
	}, p.control, p.data)
	return at, err
}

// applyTime returns how long the only node reported that it took to apply the last change.
func (p *planes) applyTime(ctx context.Context) (time.Duration, error) {
	data, _, err := p.sendRequest(ctx, "GET", "http://"+p.admin+"/clustering/data-planes", nil, 200)
	if err != nil {
		return 0, err
	}
	var list struct {
		Data []struct {
			ApplyTime int64 `json:"apply_time_us"`
		} `json:"data"`
	}
	if err := json.Unmarshal(data, &list); err != nil {
		return 0, err
	}
	if len(list.Data) != 1 {
		return 0, fmt.Errorf("%d nodes are listed instead of one", len(list.Data))
	}
	return time.Duration(list.Data[0].ApplyTime) * time.Microsecond, nil
}

// resourceUsage is a process's CPU time and resident memory.
type resourceUsage struct {
	cpu                       time.Duration
	resident, peak, anonymous int64 // in bytes
}

func usageOf(p *process.Process) (resourceUsage, error) { return usageOfPID(p.PID()) }

func usageOfPID(pid int) (u resourceUsage, err error) {
	tasks, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	if err != nil {
		return u, err
	}

	for _, t := range tasks {
		data, err := os.ReadFile(t)
		if err != nil {
			continue // the thread has exited
		}
		ns, err := strconv.ParseInt(strings.Fields(string(data))[0], 10, 64)
		if err != nil {
			return u, err
		}
		u.cpu += time.Duration(ns)
	}

	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return u, err
	}

	for field, bytes := range map[string]*int64{"VmRSS:": &u.resident, "VmHWM:": &u.peak, "RssAnon:": &u.anonymous} {
		_, rest, _ := strings.Cut(string(status), field)
		if _, err := fmt.Sscan(rest, bytes); err != nil {
			return u, fmt.Errorf("read %s of process %d: %w", field, pid, err)
		}
		*bytes <<= 10
	}
	return u, nil
}

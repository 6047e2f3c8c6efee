package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// stack holds all processes and servers that run during a benchmark.
type stack struct {
	dir, bin string

	upstream, admin, cluster string
	// backend and rpcBackend are the addresses of the in-process upstreams for WebSockets and large
	// bodies, and for gRPC.
	backend, rpcBackend string
	// logSink is the address of the server that discards the output of logging plugins.
	logSink string
	// ldap is the address of the fake LDAP server.
	ldap string
	// Listen addresses by proxy, for plain HTTP, HTTPS and h2c.
	httpAddr, httpsAddr, h2cAddr map[proxyKind]string
	// measured holds the processes whose CPU time is measured.
	measured map[proxyKind]*process.Process
	running  []*process.Process
	closers  []func()
	// responseBody is the upstream's response. It is unique to this run, which proves that a response
	// came from this run's processes.
	responseBody string
	// loaded is Sluice's current configuration.
	loaded string

	// Addresses of Redis, of nginx with an access log, and of HAProxy with jwt_verify.
	redis, nginxLogAddr, haproxyJWTAddr string
	tokens                              tokenSet
	// dedicated holds a separate control plane and data plane for each test case that needs them, by
	// case id.
	dedicated map[string]*stack
	// settings holds additional flags for both planes.
	// nodeSettings holds additional flags for the data plane.
	// env holds additional environment variables.
	settings, nodeSettings, env []string
}

// initAddressesAndBody chooses the addresses and the response body.
func (s *stack) initAddressesAndBody() {
	s.upstream, s.admin, s.cluster = process.FreeAddress(), process.FreeAddress(), process.FreeAddress()
	s.backend, s.rpcBackend = process.FreeAddress(), process.FreeAddress()
	s.logSink, s.ldap = process.FreeAddress(), process.FreeAddress()
	s.redis, s.nginxLogAddr, s.haproxyJWTAddr = process.FreeAddress(), process.FreeAddress(), process.FreeAddress()
	s.dedicated = map[string]*stack{}
	s.h2cAddr = map[proxyKind]string{nginx: process.FreeAddress(), sluice: process.FreeAddress()}
	s.httpAddr, s.httpsAddr, s.measured = map[proxyKind]string{}, map[proxyKind]string{}, map[proxyKind]*process.Process{}
	for _, p := range []proxyKind{nginx, haproxy, sluice} {
		s.httpAddr[p], s.httpsAddr[p] = process.FreeAddress(), process.FreeAddress()
	}
	// 71 bytes, as in the measurements of performance.md.
	s.responseBody = fmt.Sprintf("sluice-bench %016x ", time.Now().UnixNano())
	s.responseBody += strings.Repeat("=", 71-len(s.responseBody))
}

func (s *stack) start(ctx context.Context) error {
	s.initAddressesAndBody()
	if err := s.writeFiles(); err != nil {
		return err
	}
	for _, start := range []func(context.Context) error{s.startUpstream, s.startBackend, s.startRedis, s.startNginx, s.startHAProxy, s.startSluice} {
		if err := start(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (s *stack) launch(name, path string, args ...string) (*process.Process, error) {
	p, err := process.Start(process.Options{Name: name, Path: path, Args: args, Env: append(process.Environ(), s.env...)})
	if err == nil {
		s.running = append(s.running, p)
	}
	return p, err
}

// launchTool starts an installed program such as nginx.
func (s *stack) launchTool(name string, args ...string) (*process.Process, error) {
	path, err := findExecutable(name)
	if err != nil {
		return nil, err
	}
	return s.launch(name, path, args...)
}

func (s *stack) startUpstream(ctx context.Context) error {
	_, err := s.launchTool("nginx", "-p", s.dir, "-c", "upstream.conf")
	if err != nil {
		return err
	}
	return s.waitServing(ctx, "http://"+s.upstream+"/", nil)
}

func (s *stack) startRedis(context.Context) error {
	host, port, _ := net.SplitHostPort(s.redis)
	_, err := s.launchTool("redis-server", "--bind", host, "--port", port, "--dir", s.dir, "--save", "")
	return err
}

func (s *stack) startNginx(ctx context.Context) (err error) {
	if s.measured[nginx], err = s.launchTool("nginx", "-p", s.dir, "-c", "nginx.conf"); err != nil {
		return err
	}
	if err := s.waitServing(ctx, "http://"+s.httpAddr[nginx]+"/r0", nil); err != nil {
		return err
	}
	return s.waitServing(ctx, "https://"+s.httpsAddr[nginx]+"/r0", nil)
}

func (s *stack) startHAProxy(ctx context.Context) (err error) {
	if s.measured[haproxy], err = s.launchTool("haproxy", "-db", "-f", filepath.Join(s.dir, "haproxy.cfg")); err != nil {
		return err
	}
	return s.waitServing(ctx, "http://"+s.httpAddr[haproxy]+"/r0", nil)
}

func (s *stack) startSluice(ctx context.Context) error {
	control := filepath.Join(s.dir, "controlplane")
	_, err := s.launch("sluice-controlplane", filepath.Join(s.bin, "sluice-controlplane"), append([]string{
		"--prefix", control, "--admin_listen", s.admin, "--cluster_listen", s.cluster, "--status_listen", "off", "--admin_gui_listen", "off", "--log_level", "warn",
	}, s.settings...)...)
	if err != nil {
		return err
	}
	if err := s.pollUntilSuccess(ctx, func() error {
		_, err := fetch(ctx, "GET", "http://"+s.admin+"/", "", nil, http.StatusOK)
		return err
	}); err != nil {
		return err
	}
	s.measured[sluice], err = s.launchNode("dataplane", s.cluster, s.httpAddr[sluice]+", "+s.httpsAddr[sluice]+" ssl http2, "+s.h2cAddr[sluice]+" http2")
	return err
}

// launchNode starts a data plane with the named prefix directory.
func (s *stack) launchNode(name, control, listen string) (*process.Process, error) {
	cluster := filepath.Join(s.dir, "controlplane")
	return s.launch("sluice-dataplane", filepath.Join(s.bin, "sluice-dataplane"), slices.Concat([]string{
		"--prefix", filepath.Join(s.dir, name), "--proxy_listen", listen, "--status_listen", "off",
		"--cluster_control_plane", control, "--proxy_access_log", "off", "--log_level", "warn",
		"--upstream_keepalive_max_requests", "0", "--nginx_http_keepalive_requests", "1000000000",
		"--cluster_cert", filepath.Join(cluster, process.ClusterCert), "--cluster_cert_key", filepath.Join(cluster, process.ClusterKey),
	}, s.settings, s.nodeSettings)...)
}

// postConfig replaces the configuration, unless the control plane already has it.
func (s *stack) postConfig(ctx context.Context, config string) error {
	if config == s.loaded {
		return nil
	}
	_, err := fetch(ctx, "POST", "http://"+s.admin+"/config", config, []string{"Content-Type: application/json"}, http.StatusCreated)
	if err == nil {
		s.loaded = config
	}
	return err
}

// configure loads a configuration into Sluice and waits until it is served.
func (s *stack) configure(ctx context.Context, c testCase) error {
	changed := c.config != s.loaded
	if err := s.postConfig(ctx, c.config); err != nil {
		return err
	}
	path, headers := c.path, c.headers
	if path == "" {
		n := strconv.Itoa(c.last)
		path, headers = "/r"+n, []string{"apikey: key-" + n}
	}
	if err := s.waitServingWithBody(ctx, s.url(c)+path, c.body, headers); err != nil || !changed {
		return err
	}
	return s.waitIdle(ctx)
}

// waitIdle waits up to 20 seconds for the data plane to become idle. After applying a configuration, it
// still frees the old one and writes the new one to disk. Work that takes longer is included in the
// measurement.
func (s *stack) waitIdle(ctx context.Context) error {
	const quiet, bound = 300 * time.Millisecond, 20 * time.Second
	ticker := time.NewTicker(quiet)
	defer ticker.Stop()
	pid := s.measured[sluice].PID()
	last, err := cpuTime(pid)
	for began := time.Now(); err == nil && time.Since(began) < bound; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		}
		var now cpuUsage
		if now, err = cpuTime(pid); now.total-last.total <= quiet/10 {
			break
		}
		last = now
	}
	return err
}

func (s *stack) url(c testCase) string {
	if c.address != "" {
		return "http://" + c.address
	}
	if c.tls {
		return "https://" + s.httpsAddr[c.proxy]
	}
	return "http://" + s.httpAddr[c.proxy]
}

// waitServing waits until url returns the response of this run's upstream.
func (s *stack) waitServing(ctx context.Context, url string, headers []string) error {
	return s.waitServingWithBody(ctx, url, "", headers)
}

// waitServingWithBody is like waitServing but sends a request body.
func (s *stack) waitServingWithBody(ctx context.Context, url, body string, headers []string) error {
	return s.pollUntilSuccess(ctx, func() error {
		response, err := fetch(ctx, "GET", url, body, headers, http.StatusOK)
		if err == nil && response != s.responseBody {
			err = fmt.Errorf("%s is not our own: it answers %.80q", url, response)
		}
		return err
	})
}

func (s *stack) pollUntilSuccess(ctx context.Context, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return process.Poll(ctx, check, s.running...)
}

// stop stops all processes and servers in reverse start order.
func (s *stack) stop() error {
	failed := []error{s.stopDedicated()}
	for _, p := range slices.Backward(s.running) {
		err := p.Stop(15 * time.Second)
		// HAProxy is killed by SIGTERM instead of exiting with status 0.
		if err != nil && p != s.measured[haproxy] {
			failed = append(failed, err)
		}
	}
	for _, end := range slices.Backward(s.closers) {
		end()
	}
	return errors.Join(failed...)
}

func (s *stack) writeFiles() error {
	cert, key, err := newSelfSignedCert()
	if err != nil {
		return err
	}
	if s.tokens, err = newTokenSet(s.issuer()); err != nil {
		return err
	}
	const plugin = "kong/plugins/set-header/"
	if err := os.MkdirAll(filepath.Join(s.dir, plugin), 0o700); err != nil {
		return err
	}
	for name, text := range map[string]string{
		"cert.pem": cert, "key.pem": key, "both.pem": cert + key, "jwt.pem": s.tokens.publicKey,
		plugin + "handler.lua": luaHandler, plugin + "schema.lua": luaSchema,
		"upstream.conf": s.upstreamConf(), "nginx.conf": s.nginxConf(), "haproxy.cfg": s.haproxyConf(),
	} {
		if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600); err != nil {
			return err
		}
	}
	return nil
}

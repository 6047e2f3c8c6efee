package sandbox

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// pod runs one Pod, from scheduling to deletion.
type pod struct {
	*corev1.Pod // as it was created

	sandbox *Sandbox
	dir     string
	ip      netip.Addr
	deleted chan time.Duration // receives the grace period
	output  containerLog
	process atomic.Pointer[process.Process]

	pause    *process.Process // holds the namespaces
	stdin    *os.File         // writes to the container's input, if it has one
	env      []string
	restarts int32
	ready    bool
}

// unreadyPeriod is the time between the probes of a container that is not ready.
const unreadyPeriod = 200 * time.Millisecond

func (p *pod) path() string                 { return "/api/v1/namespaces/" + p.Namespace + "/pods/" + p.Name }
func (p *pod) container() *corev1.Container { return &p.Spec.Containers[0] }

func (p *pod) requestDeletion(graceSeconds *int64) {
	var grace time.Duration
	if graceSeconds != nil {
		grace = time.Duration(*graceSeconds) * time.Second
	}
	select {
	case p.deleted <- grace:
	default:
	}
}

func (p *pod) run(ctx context.Context) {
	s := p.sandbox
	if p.Spec.NodeName == "" {
		binding := corev1.Binding{Target: corev1.ObjectReference{Kind: "Node", Name: nodeName}}
		binding.Name = p.Name
		err := s.Do(ctx, http.MethodPost, p.path()+"/binding", binding, nil)
		s.warn(ctx, "cannot schedule a pod", err)
	}

	err := os.MkdirAll(p.dir, 0o700)
	if err == nil {
		p.output.file, err = os.Create(filepath.Join(p.dir, logFile))
	}
	if err != nil {
		s.warn(ctx, "cannot create a pod's log", err)
		return
	}
	defer p.release()

	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
			delay := p.sync(ctx)
			timer.Reset(delay)
		case grace := <-p.deleted:
			p.terminate(ctx, grace)
			options := fmt.Sprintf("{gracePeriodSeconds: 0, preconditions: {uid: %q}}", p.UID)
			err := s.Do(ctx, http.MethodDelete, p.path(), options, nil)
			s.warn(ctx, "cannot delete a pod", err)
			return
		case <-ctx.Done():
			return
		}
	}
}

// sync starts or probes the container and reports what changed. It returns the time until the next call.
func (p *pod) sync(ctx context.Context) time.Duration {
	running := p.process.Load()
	if running == nil {
		if err := p.start(ctx); err != nil {
			p.reportWaiting(ctx, "CreateContainerError", err.Error())
			return retryDelay
		}
		p.reportRunning(ctx)
		return 0
	}

	select {
	case <-running.Done():
		if p.Spec.RestartPolicy == corev1.RestartPolicyNever {
			p.reportTerminated(ctx, running.ExitCode())
			return time.Hour
		}
		p.process.Store(nil)
		p.restarts++
		p.reportWaiting(ctx, "CrashLoopBackOff", fmt.Sprintf("the container exited with code %d", running.ExitCode()))
		return retryDelay
	default:
	}

	ready := true
	if probe := p.container().ReadinessProbe; probe != nil {
		ready = p.probe(ctx, probe) == nil
	}
	if ready != p.ready {
		p.ready = ready
		p.reportRunning(ctx)
	}
	if !p.ready {
		return unreadyPeriod
	}
	return time.Second
}

func (p *pod) probe(ctx context.Context, probe *corev1.Probe) error {
	// A generous timeout stands in for failureThreshold.
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()

	switch {
	case probe.Exec != nil:
		return p.exec(ctx, probe.Exec.Command)
	case probe.TCPSocket != nil:
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", p.address(probe.TCPSocket.Port))
		if err != nil {
			return err
		}
		return conn.Close()
	case probe.HTTPGet != nil:
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.address(probe.HTTPGet.Port)+probe.HTTPGet.Path, nil)
		if err != nil {
			return err
		}
		response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
		if err != nil {
			return err
		}
		if response.StatusCode >= http.StatusBadRequest {
			err = errors.New(response.Status)
		}
		return errors.Join(err, response.Body.Close())
	}

	return errors.ErrUnsupported
}

func (p *pod) address(port intstr.IntOrString) string {
	number := port.IntValue()
	for _, named := range p.container().Ports {
		if port.Type == intstr.String && named.Name == port.StrVal {
			number = int(named.ContainerPort)
		}
	}
	return net.JoinHostPort(p.ip.String(), strconv.Itoa(number))
}

// terminate runs the preStop hook and sends SIGTERM. It kills the container after the grace period.
func (p *pod) terminate(ctx context.Context, grace time.Duration) {
	running := p.process.Load()
	if running == nil {
		return
	}
	deadline := time.Now().Add(grace)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	if hooks := p.container().Lifecycle; hooks != nil && hooks.PreStop != nil {
		if hook := hooks.PreStop.Exec; hook != nil {
			err := p.exec(ctx, hook.Command)
			p.sandbox.warn(ctx, "a preStop hook failed", err)
		} else if hook := hooks.PreStop.Sleep; hook != nil {
			sleep(ctx, time.Duration(hook.Seconds)*time.Second)
		}
	}
	_ = running.Stop(time.Until(deadline))
}

func (p *pod) release() {
	for _, running := range []*process.Process{p.process.Swap(nil), p.pause} {
		if running != nil {
			running.Kill()
		}
	}
	_ = p.output.file.Close()
}

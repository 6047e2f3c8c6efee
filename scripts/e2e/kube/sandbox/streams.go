package sandbox

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"k8s.io/cri-streaming/pkg/streaming/remotecommand"
)

const (
	streamIdleTimeout  = time.Minute
	streamSetupTimeout = remotecommand.DefaultStreamCreationTimeout
)

// serveStream responds to the API server's requests for kubectl exec and kubectl attach, without a terminal.
func (s *Sandbox) serveStream(w http.ResponseWriter, r *http.Request) {
	found, ok := s.pods.Load(r.PathValue("namespace") + "/" + r.PathValue("pod"))
	if !ok {
		http.NotFound(w, r)
		return
	}
	options, err := remotecommand.NewOptions(r)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	p := found.(*pod)
	protocols := remotecommand.SupportedStreamingProtocols
	if command := r.Form["command"]; command != nil {
		remotecommand.ServeExec(w, r, p, "", "", "", command, options, streamIdleTimeout, streamSetupTimeout, protocols)
		return
	}
	remotecommand.ServeAttach(w, r, p, "", "", "", options, streamIdleTimeout, streamSetupTimeout, protocols)
}

// ExecInContainer implements remotecommand.Executor.
func (p *pod) ExecInContainer(ctx context.Context, _, _, _ string, command []string, in io.Reader, out, errOut io.WriteCloser,
	_ bool, _ <-chan remotecommand.TerminalSize, _ time.Duration,
) error {
	if p.process.Load() == nil {
		return errors.New("the container is not running")
	}
	cmd := p.command(ctx, command)
	cmd.Stdin = in
	cmd.Stdout = out
	cmd.Stderr = errOut
	return cmd.Run()
}

// AttachContainer implements remotecommand.Attacher for a container with stdinOnce. As in containerd, the session
// ends with its input, and not with the container. The output goes only to the log.
func (p *pod) AttachContainer(_ context.Context, _, _, _ string, in io.Reader, _, _ io.WriteCloser, _ bool, _ <-chan remotecommand.TerminalSize) error {
	if in == nil || p.process.Load() == nil || !p.container().StdinOnce {
		return errors.New("the sandbox attaches only to the input of a running container with stdinOnce")
	}
	_, err := io.Copy(p.stdin, in)
	return errors.Join(err, p.stdin.Close())
}

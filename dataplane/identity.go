package dataplane

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/controlclient"
	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/identity"
	"github.com/sluice-gateway/sluice/shared/cluster/clustertls"
	"github.com/sluice-gateway/sluice/shared/process/tlssource"
)

// clusterAuth holds the control plane's address and the node's credentials for it: either a configured
// certificate or one that the node obtained by joining.
type clusterAuth struct {
	address string
	tls     func(host string) *tls.Config
	static  *staticIdentity    // from cluster_cert
	issued  *identity.Identity // issued by the control plane; nil with cluster_cert
	err     error              // why no credentials could be loaded
	// joinedName is the cluster_server_name of a joined node.
	joinedName string
}

// staticIdentity is the last usable state of the files of cluster_cert.
type staticIdentity struct {
	current atomic.Pointer[clustertls.Identity] // nil until the files have loaded once
	err     atomic.Pointer[error]               // of the last load
}

// get returns the identity, or why there is none yet.
func (s *staticIdentity) get() (*clustertls.Identity, error) {
	err := *s.err.Load()
	if id := s.current.Load(); id != nil {
		return id, nil
	}
	return nil, err
}

// TLS implements controlclient.Credentials. It returns no configuration, because clusterAuth.tls has one
// for each host, but prevents dialing without an identity.
func (s *staticIdentity) TLS(context.Context) (*tls.Config, error) {
	_, err := s.get()
	return nil, err
}

// SessionEnded implements controlclient.Credentials.
func (s *staticIdentity) SessionEnded(error) bool { return false }

// credentials returns the credentials for the control plane client, or nil in a process with both planes.
func (l *clusterAuth) credentials() controlclient.Credentials {
	switch {
	case l.err != nil:
		return failedCredentials{l.err}
	case l.issued != nil:
		return l.issued
	case l.static != nil:
		return l.static
	}
	return nil
}

// failedCredentials are the credentials of a node whose certificate could not be loaded. Every
// connection attempt fails with err.
type failedCredentials struct{ err error }

// TLS implements controlclient.Credentials.
func (b failedCredentials) TLS(context.Context) (*tls.Config, error) { return nil, b.err }

// SessionEnded implements controlclient.Credentials.
func (b failedCredentials) SessionEnded(error) bool { return false }

// certificateStatus returns the certificate's expiry time and its last error, if any.
func (l *clusterAuth) certificateStatus() (expires time.Time, lastError string) {
	switch {
	case l.err != nil:
		return time.Time{}, l.err.Error()
	case l.issued != nil:
		return l.issued.Expires(), l.issued.LastError()
	case l.static == nil:
		return time.Time{}, ""
	}
	if id := l.static.current.Load(); id != nil {
		expires = id.Certificate.Leaf.NotAfter
	}
	if err := *l.static.err.Load(); err != nil {
		lastError = err.Error()
	}
	return expires, lastError
}

// openClusterAuth selects the node's credentials: cluster_cert if it is set, otherwise the identity
// from an earlier or upcoming join. If hasConfig is set, the node starts even if its certificate files
// are missing or corrupt.
func (d *DataPlane) openClusterAuth(prefix string, hasConfig bool) (*clusterAuth, error) {
	if d.o.InProcess != nil {
		d.auth = &clusterAuth{address: "in-process:1", tls: d.o.InProcess.TLS}
		return d.auth, nil
	}

	text := cmp.Or(d.s.String("join"), systemdJoinFile())
	hasCert := d.s.IsSet("cluster_cert")
	if text != "" && hasCert {
		return nil, errors.New("join: a node that joins gets its own certificate: cluster_cert must not be set")
	}

	line, err := readJoinLine(text)
	switch {
	case err != nil && isFilePath(text) && identity.Exists(prefix):
		// Operators may delete the token file once it has been used.
		d.log.Warn("cannot read the join token; continuing with the current certificate", "error", err)
	case err != nil:
		return nil, fmt.Errorf("join: %w", err)
	}

	if line != nil || (!hasCert && identity.Exists(prefix)) { // the node joins now, or has joined before
		d.auth, err = d.authFromJoin(prefix, line)
	} else {
		d.auth, err = d.authFromSettings(hasConfig)
	}
	if err != nil && hasConfig {
		d.log.Error("serving the cached configuration without a control plane; fix the error or set a join token, then restart", "error", err)
		d.auth = &clusterAuth{address: d.s.String("cluster_control_plane"), err: err}
		err = nil
	}
	return d.auth, err
}

func (d *DataPlane) authFromJoin(prefix string, line *clustertls.JoinLine) (*clusterAuth, error) {
	dial, err := controlPlaneDialer(d.s, d.connectProxyRoots.Load)
	if err != nil {
		return nil, err
	}
	o := identity.Options{Dir: prefix, Join: line, Dial: dial, NodeID: d.id, Hostname: d.hostname, Logger: d.log.Named("identity")}
	o.ServerName = d.s.String("cluster_server_name")
	if d.s.IsSet("cluster_control_plane") {
		o.Address = d.s.String("cluster_control_plane")
	}
	issued, err := identity.Open(o)
	if err != nil {
		return nil, fmt.Errorf("join: %w", err)
	}
	return &clusterAuth{address: issued.Address(), issued: issued, joinedName: o.ServerName}, nil
}

// authFromSettings follows cluster_cert. If hasConfig is set, unusable files are no error: the node
// connects when they are repaired.
func (d *DataPlane) authFromSettings(hasConfig bool) (*clusterAuth, error) {
	if !d.s.IsSet("cluster_cert") {
		return nil, errors.New(
			"join must be set to the output of sluice-controlplane token create, or cluster_cert and cluster_cert_key to the files that the control plane creates in its prefix at first startup",
		)
	}

	mode, checkNames := d.s.ClusterMTLS()
	servesPeers := len(d.s.Listeners("cluster_peer_listen")) > 0
	static := &staticIdentity{}
	err := d.tls.Follow("cluster_cert", func(f *tlssource.Files) error {
		id, err := f.ClusterIdentity(checkNames && servesPeers)
		if err == nil {
			static.current.Store(id)
		}
		static.err.Store(&err)
		return err
	})
	if err != nil && !hasConfig {
		return nil, err
	}
	if err != nil {
		d.log.Error("serving the cached configuration without a control plane; fix the error, or restart with a join token", "error", err)
	}

	name := d.s.String("cluster_server_name")
	if mode == "shared" && name != "" && name != clustertls.Name {
		d.log.Warn("ignored cluster_server_name: with cluster_mtls = shared, the server name is " + clustertls.Name)
	}
	config := func(host string) *tls.Config { return static.current.Load().Client(cmp.Or(name, host)) }
	return &clusterAuth{address: d.s.String("cluster_control_plane"), static: static, tls: config}, nil
}

// systemdJoinFile returns the path of the systemd credential "join", or "" if it is missing or blank. The
// unit passes a blank one when there is no token.
func systemdJoinFile() string {
	dir := os.Getenv("CREDENTIALS_DIRECTORY")
	if dir == "" {
		return ""
	}
	path := filepath.Join(dir, "join")
	text, err := os.ReadFile(path)
	isBlank := err == nil && strings.TrimSpace(string(text)) == ""
	if isBlank || errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	return path
}

func isFilePath(text string) bool { return filepath.IsAbs(text) || strings.HasPrefix(text, ".") }

// readJoinLine parses the join setting, or the file that it names. It returns nil if the setting is
// empty.
func readJoinLine(text string) (*clustertls.JoinLine, error) {
	if text == "" {
		return nil, nil
	}
	if isFilePath(text) {
		b, err := os.ReadFile(text)
		if err != nil {
			return nil, err
		}
		text = string(b)
	}
	line, err := clustertls.ParseJoinLine(text)
	if err != nil {
		return nil, err
	}
	return &line, nil
}

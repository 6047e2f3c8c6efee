package identity

import (
	"context"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/controldial"
	clusterv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/cluster/v1"
	"github.com/sluice-gateway/sluice/shared/cluster/clustertls"
)

const (
	// requestTimeout limits one request, including dialing.
	requestTimeout = 30 * time.Second
	maxReceive     = 256 << 10
	// minLifetime and maxLifetime clamp the certificate lifetime that a control plane reports.
	minLifetime = time.Second
	maxLifetime = 10 * 365 * 24 * time.Hour
)

// errNoToken means that the node must join but has no join token.
var errNoToken = status.Error(codes.Unauthenticated, "the node needs a join token: start it with --join")

// join obtains a certificate with the join token. The caller must hold i.requestMu.
func (i *Identity) join(ctx context.Context) error {
	line := i.o.Join
	if line == nil {
		return errNoToken
	}

	key, err := pendingKey(i.o.Dir)
	if err != nil {
		return err
	}
	request, err := i.createCSR(key)
	if err != nil {
		return err
	}

	var response *clusterv1.JoinResponse
	err = i.callOnNewConn(ctx, nil, func(ctx context.Context, c clusterv1.JoinServiceClient) (err error) {
		response, err = c.Join(ctx, &clusterv1.JoinRequest{
			TokenId:  line.TokenID,
			Secret:   line.Secret,
			NodeId:   i.o.NodeID,
			Hostname: i.o.Hostname,
			Request:  request,
		})
		return err
	})
	if err != nil {
		return err
	}

	next, err := i.verifyIssued(key, response.GetIssued())
	if err != nil {
		return err
	}
	if i.installCertificate(next) {
		_ = os.Remove(filepath.Join(i.o.Dir, pendingFile))
	}

	i.log.Info("joined the cluster", "address", i.address, "expires", next.leaf.NotAfter.UTC().Format(time.RFC3339))
	return nil
}

// renew obtains a new certificate with the current one. The caller must hold i.requestMu.
func (i *Identity) renew(ctx context.Context, current *certBundle) error {
	key, err := newKey()
	if err != nil {
		return err
	}

	request, err := i.createCSR(key)
	if err != nil {
		return err
	}

	var response *clusterv1.RenewResponse
	err = i.callOnNewConn(ctx, &current.pair, func(ctx context.Context, c clusterv1.JoinServiceClient) (err error) {
		response, err = c.Renew(ctx, &clusterv1.RenewRequest{Request: request})
		return err
	})
	if err != nil {
		return err
	}

	next, err := i.verifyIssued(key, response.GetIssued())
	if err != nil {
		return err
	}

	i.log.Info("node certificate renewed", "expires", next.leaf.NotAfter.UTC().Format(time.RFC3339))
	i.installCertificate(next)
	return nil
}

func (i *Identity) createCSR(key *ecdsa.PrivateKey) ([]byte, error) {
	request, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{Subject: pkix.Name{CommonName: i.o.NodeID}}, key)
	if err != nil {
		return nil, fmt.Errorf("create certificate signing request: %w", err)
	}
	return request, nil
}

// callOnNewConn runs an RPC on a new connection. The config stream's connection cannot be used, because it keeps
// presenting the certificate that it was opened with.
func (i *Identity) callOnNewConn(ctx context.Context, clientCert *tls.Certificate, rpc func(context.Context, clusterv1.JoinServiceClient) error) error {
	config := i.pin.Client(func() *tls.Certificate { return clientCert })
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	conn, err := controldial.Dial(ctx, controldial.Options{
		Addresses:  i.address,
		Proxy:      i.o.Dial,
		JoinedName: i.o.ServerName,
		TLS:        func(string) *tls.Config { return config },
		GRPC:       []grpc.DialOption{grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxReceive))},
	})
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	return rpc(ctx, clusterv1.NewJoinServiceClient(conn))
}

// verifyIssued parses and verifies a certificate that the control plane issued.
func (i *Identity) verifyIssued(key *ecdsa.PrivateKey, issued *clusterv1.Issued) (*certBundle, error) {
	next, err := newBundle(key, issued.GetCertificate(), issued.GetAuthority())
	if err != nil {
		return nil, fmt.Errorf("read the issued certificate: %w", err)
	}
	if next.pin != i.pin {
		return nil, fmt.Errorf("read the issued certificate: %w", clustertls.ErrPin)
	}
	if id, _, ok := clustertls.NodeOf(next.leaf); !ok || id != i.o.NodeID {
		return nil, errors.New("read the issued certificate: it is for another node")
	}
	reported := time.Duration(min(issued.GetLifeMs(), 1<<50)) * time.Millisecond
	next.lifetime = min(max(reported, minLifetime), maxLifetime)
	return next, nil
}

package peer

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	clusterv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/cluster/v1"
	"github.com/sluice-gateway/sluice/shared/base/atomicfile"
	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/cluster/clustertls"
)

const (
	listFile       = "cluster-revocations.json"
	watchRetry     = 2 * time.Second
	recheckTimeout = time.Second
)

type revocationList = clusterv1.RevocationList

// checkNotRevoked returns an error if list does not allow the node with the given id and verified
// certificate. In the shared and pki modes, certificates do not name a node, so the id is trusted as
// claimed. The control plane does the same.
func checkNotRevoked(list *revocationList, leaf *x509.Certificate, id string) error {
	named, epoch, joined := clustertls.NodeOf(leaf)
	switch {
	case !uuids.IsValid(id):
		return errors.New("node_id is not a UUID")
	case joined && named != id:
		return fmt.Errorf("node %s presents the certificate of node %s", id, named)
	case joined && time.Since(leaf.NotAfter).Milliseconds() > list.GetGraceMs():
		return fmt.Errorf("the certificate of node %s expired more than cluster_node_cert_grace ago", id)
	}
	for _, r := range list.GetNodes() {
		if !strings.EqualFold(r.GetNodeId(), id) {
			continue
		}
		superseded := joined && epoch < r.GetMinEpoch()
		if r.GetRevoked() || superseded {
			return fmt.Errorf("node %s is revoked", id)
		}
	}
	return nil
}

// mergeRevocationLists returns a revocation list that refuses every node that any of the lists refuses. Lists may
// be nil.
func mergeRevocationLists(lists ...*revocationList) *revocationList {
	out := &revocationList{}
	byID := map[string]*clusterv1.Revocation{}
	for _, list := range lists {
		if grace := list.GetGraceMs(); grace > 0 && (out.GetGraceMs() == 0 || grace < out.GetGraceMs()) {
			out.GraceMs = grace
		}

		for _, r := range list.GetNodes() {
			merged := byID[r.GetNodeId()]
			if merged == nil {
				merged = &clusterv1.Revocation{NodeId: r.GetNodeId()}
				out.Nodes = append(out.Nodes, merged)
				byID[r.GetNodeId()] = merged
			}
			merged.Revoked = merged.GetRevoked() || r.GetRevoked()
			merged.MinEpoch = max(merged.GetMinEpoch(), r.GetMinEpoch())
		}
	}

	return out
}

// readRevocationList reads the revocation list in dir. It returns nil if there is no usable list.
func readRevocationList(dir string) (*revocationList, error) {
	text, err := os.ReadFile(filepath.Join(dir, listFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	list := &revocationList{}
	if err := protojson.Unmarshal(text, list); err != nil {
		return nil, fmt.Errorf("%s: %w", listFile, err)
	}
	if list.GetGraceMs() <= 0 {
		return nil, fmt.Errorf("%s: graceMs is missing", listFile)
	}
	return list, nil
}

// RemoveList deletes the revocation list in dir. Call it when the list is not being kept current, so
// that a later start does not trust an outdated one.
func RemoveList(dir string) error {
	if err := os.Remove(filepath.Join(dir, listFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// updateRevocationList replaces the list in memory and on disk; nil removes it.
func (n *Node) updateRevocationList(next func(old *revocationList) *revocationList) {
	n.writeMu.Lock()
	defer n.writeMu.Unlock()
	list := next(n.list.Load())
	n.list.Store(list)
	text, err := protojson.Marshal(list)
	if list != nil && err == nil {
		err = atomicfile.Write(filepath.Join(n.o.Dir, listFile), text, 0o600)
	}
	if list == nil || err != nil {
		err = errors.Join(err, RemoveList(n.o.Dir))
	}
	if err != nil {
		n.log.Error("could not save the revocation list", "error", err)
	}
}

// WatchRevocations follows the control plane's revocation list until ctx ends.
func (n *Node) WatchRevocations(ctx context.Context, conn grpc.ClientConnInterface) {
	retry := time.NewTicker(watchRetry)
	defer retry.Stop()
	for {
		err := n.receiveRevocations(ctx, conn, true)
		if dropped := n.dropListIfRefused(err); dropped {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-retry.C:
		}
	}
}

// CheckMembership checks whether this node is still a cluster member, after the control plane has
// closed or refused its session.
func (n *Node) CheckMembership(ctx context.Context, conn grpc.ClientConnInterface) {
	ctx, cancel := context.WithTimeout(ctx, recheckTimeout)
	defer cancel()
	err := n.receiveRevocations(ctx, conn, false)
	n.dropListIfRefused(err)
}

func (n *Node) receiveRevocations(ctx context.Context, conn grpc.ClientConnInterface, follow bool) error {
	stream, err := clusterv1.NewRevocationServiceClient(conn).Watch(ctx, &clusterv1.WatchRequest{NodeId: n.o.NodeID})
	if err != nil {
		return err
	}
	for {
		m, err := stream.Recv()
		if err != nil {
			return err
		}
		n.updateRevocationList(func(*revocationList) *revocationList { return m.GetRevocations() })
		if !follow {
			return nil
		}
	}
}

// dropListIfRefused stops serving peers if this node is revoked.
func (n *Node) dropListIfRefused(err error) bool {
	if code := status.Code(err); code != codes.PermissionDenied && code != codes.Unauthenticated {
		return false
	}
	n.updateRevocationList(func(*revocationList) *revocationList { return nil })
	n.log.Warn("not serving peers: the control plane refused to send its revocation list", "error", err)
	return true
}

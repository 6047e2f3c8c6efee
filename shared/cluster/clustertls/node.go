package clustertls

import (
	"crypto/x509"
	"net/url"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/base/uuids"
)

// nodeScheme is the scheme of the URI SAN that identifies a node: sluice://node/ID/EPOCH.
const nodeScheme = "sluice"

// NodeURI returns the URI SAN of a node's certificate. epoch counts the node's joins; only certificates
// of the latest epoch are valid.
func NodeURI(id string, epoch uint64) *url.URL {
	return &url.URL{Scheme: nodeScheme, Host: "node", Path: "/" + id + "/" + strconv.FormatUint(epoch, 10)}
}

// NodeOf returns the node ID and epoch in a certificate, or false if it has none.
func NodeOf(c *x509.Certificate) (id string, epoch uint64, ok bool) {
	if len(c.URIs) != 1 || c.URIs[0].Scheme != nodeScheme || c.URIs[0].Host != "node" {
		return "", 0, false
	}
	id, number, _ := strings.Cut(strings.TrimPrefix(c.URIs[0].Path, "/"), "/")
	epoch, err := strconv.ParseUint(number, 10, 64)
	if err != nil || !uuids.IsValid(id) {
		return "", 0, false
	}
	return id, epoch, true
}

package rpc

import "strings"

// alpnStore precedes the lineage of the node's store in a protocol that the node offers with alpnConfigured.
const alpnStore = "sluice-store/"

// offeredLineage returns the lineage that a node names in its TLS handshake, or "".
func offeredLineage(protocols []string) string {
	for _, protocol := range protocols {
		if lineage, found := strings.CutPrefix(protocol, alpnStore); found {
			return lineage
		}
	}
	return ""
}

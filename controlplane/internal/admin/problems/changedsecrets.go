package problems

import (
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodereport"
)

// checkChangedSecrets reports the secrets that are not UTF-8, which only data planes can read.
func (q *search) checkChangedSecrets(nodes []*nodelist.NodeInfo) {
	counts := map[nodereport.ChangedSecret]int{}
	for _, n := range nodes {
		for _, s := range n.Report.ChangedSecrets {
			counts[s]++
		}
	}

	const format = "the secret of %s is not UTF-8 on %s, so each invalid byte is replaced with U+FFFD before it is used"
	for s, count := range counts {
		q.add(changedSecret, ref{s.Kind, s.ID}, format, s.Reference, plural(count, "data plane"))
	}
}

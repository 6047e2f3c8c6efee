package metrics

import (
	"math/big"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/version"
)

func appendDataPlanes(b []byte, rows []*nodelist.NodeInfo) []byte {
	b = appendNodes(b, rows, "sluice_data_plane_lag_revisions", "Number of revisions by which the data plane lags.",
		func(n *nodelist.NodeInfo) (string, string) {
			if n.Lag == nil {
				return "", ""
			}
			return "", strconv.FormatUint(*n.Lag, 10)
		})
	b = appendNodes(b, rows, "sluice_data_plane_lag_seconds", "Time for which the data plane has been out of date.",
		func(n *nodelist.NodeInfo) (string, string) {
			if n.LagSeconds == nil {
				return "", ""
			}
			return "", strconv.FormatFloat(*n.LagSeconds, 'f', -1, 64)
		})

	b = appendNodes(b, rows, "sluice_data_plane_connected", "Whether the data plane is connected.", func(n *nodelist.NodeInfo) (string, string) {
		if n.Connected() {
			return "", "1"
		}
		return "", "0"
	})
	b = appendNodes(b, rows, "sluice_data_plane_stuck", "Whether the data plane is connected but does not follow the configuration; state says why.",
		func(n *nodelist.NodeInfo) (string, string) {
			if n.State.Stuck() {
				return `,state="` + string(n.State) + `"`, "1"
			}
			return "", "0"
		})

	b = appendNodes(b, rows, "kong_data_plane_last_seen", "Unix time at which the data plane was last seen.", func(n *nodelist.NodeInfo) (string, string) {
		return "", strconv.FormatInt(n.LastSeen.Unix(), 10)
	})
	b = appendNodes(b, rows, "kong_data_plane_config_hash", "Numeric hash of the data plane's configuration.", func(n *nodelist.NodeInfo) (string, string) {
		hash, _ := new(big.Int).SetString(n.ConfigHash(), 16)
		return "", new(big.Float).SetInt(hash).Text('g', 17)
	})
	b = appendNodes(b, rows, "kong_data_plane_version_compatible", "Whether the data plane is compatible with the configuration; 0 if its version is too old.",
		func(n *nodelist.NodeInfo) (string, string) {
			compatible := "1"
			switch n.SyncStatus() {
			case "kong_version_incompatible", "plugin_set_incompatible", "plugin_version_incompatible":
				compatible = "0"
			}
			return string(pdk.AppendLabel([]byte(","), "kong_version", version.Kong)[1:]), compatible
		})
	return b
}

// maxMessageLabel limits the "message" label, in bytes.
const maxMessageLabel = 200

func appendEntityErrors(b []byte, list []heldback.EntityError) []byte {
	const name = "sluice_config_entity_error"
	if len(list) > 0 {
		b = pdk.AppendMetric(b, name, "gauge", "Connected data planes on which the current version of an entity is not in force.")
	}
	for i := range list {
		e := &list[i]
		b = append(b, name+"{"...)
		for _, label := range [][2]string{
			{"kind", e.Kind},
			{"id", e.ID},
			{"name", e.Name},
			{"workspace_id", e.Workspace},
			{"outcome", e.Outcome},
			{"field", e.Field},
			{"message", strings.ToValidUTF8(e.Message[:min(len(e.Message), maxMessageLabel)], "")},
		} {
			b = pdk.AppendLabel(b, label[0], label[1])
		}
		b = append(strconv.AppendInt(append(b, "} "...), int64(e.Nodes), 10), '\n')
	}
	return b
}

// appendNodes appends a gauge with one series per data plane. value returns extra labels, with a
// leading comma, and the value; an empty value omits the node.
func appendNodes(b []byte, rows []*nodelist.NodeInfo, name, help string, value func(n *nodelist.NodeInfo) (labels, value string)) []byte {
	wroteHeader := false
	for _, n := range rows {
		labels, v := value(n)
		if v == "" {
			continue
		}
		if !wroteHeader {
			b = pdk.AppendMetric(b, name, "gauge", help)
			wroteHeader = true
		}
		b = append(b, name+"{"...)
		for _, label := range [][2]string{{"node_id", n.ID}, {"hostname", n.Hostname}, {"ip", n.IP}} {
			b = pdk.AppendLabel(b, label[0], label[1])
		}
		b = append(append(append(append(b, labels...), "} "...), v...), '\n')
	}
	return b
}

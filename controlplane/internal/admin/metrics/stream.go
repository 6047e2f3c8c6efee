package metrics

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// appendStream appends the metrics of the config stream.
func appendStream(b []byte, f hub.Stats) []byte {
	b = appendHistogram(b, "sluice_config_applied_seconds", "Time from a commit to its acknowledgement, per connected data plane.",
		f.Bounds, f.NodeBuckets, f.NodeSum)
	b = appendHistogram(b, "sluice_config_applied_by_all_seconds", "Time from a commit until all connected data planes acknowledged it.",
		f.Bounds, f.FleetBuckets, f.FleetSum)
	value := func(name, kind, help string, n uint64) {
		b = pdk.AppendMetric(b, name, kind, help)
		b = append(strconv.AppendUint(append(append(b, name...), ' '), n, 10), '\n')
	}
	value("sluice_data_planes_connected", "gauge", "Connected data planes.", uint64(max(0, f.Connected)))
	const states = "sluice_data_planes"
	b = pdk.AppendMetric(b, states, "gauge", "Known data planes by state.")
	for _, state := range slices.Sorted(maps.Keys(f.States)) {
		b = pdk.AppendLabel(append(b, states+"{"...), "state", string(state))
		b = append(strconv.AppendInt(append(b, "} "...), int64(f.States[state]), 10), '\n')
	}
	value("sluice_config_refused_total", "counter", "Revisions rejected by data planes.", f.Refused)
	const sent = "sluice_config_sent_total"
	b = pdk.AppendMetric(b, sent, "counter", "Configuration updates sent to data planes, by type.")
	for _, plan := range slices.Sorted(maps.Keys(f.Sent)) {
		b = pdk.AppendLabel(append(b, sent+"{"...), "plan", plan)
		b = append(strconv.AppendUint(append(b, "} "...), f.Sent[plan], 10), '\n')
	}
	value("sluice_config_sent_bytes_total", "counter", "Configuration bytes sent to data planes.", f.SentBytes)
	return b
}

// appendHistogram appends a histogram of durations. counts is per bucket, with the overflow bucket
// last.
func appendHistogram(b []byte, name, help string, bounds []time.Duration, counts []uint64, sum time.Duration) []byte {
	b = pdk.AppendMetric(b, name, "histogram", help)
	total := uint64(0)
	for i, n := range counts {
		total += n
		le := "+Inf"
		if i < len(bounds) {
			le = strconv.FormatFloat(bounds[i].Seconds(), 'g', -1, 64)
		}
		b = pdk.AppendLabel(append(append(b, name...), "_bucket{"...), "le", le)
		b = append(strconv.AppendUint(append(b, "} "...), total, 10), '\n')
	}
	b = append(strconv.AppendFloat(append(append(b, name...), "_sum "...), sum.Seconds(), 'g', -1, 64), '\n')
	return append(strconv.AppendUint(append(append(b, name...), "_count "...), total, 10), '\n')
}

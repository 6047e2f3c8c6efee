package dataplane

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"os"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/controlclient"
	"github.com/sluice-gateway/sluice/dataplane/internal/metering/counters"
	"github.com/sluice-gateway/sluice/dataplane/internal/metering/usage"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/diagnose"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/pluginhost"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/dial/retry"
	"github.com/sluice-gateway/sluice/shared/process/tlssource"
	"github.com/sluice-gateway/sluice/shared/ratelimit/lease"
)

const (
	// maxUnhealthyTargets limits the unhealthy targets listed in a report.
	maxUnhealthyTargets = 500
	// maxCertificates bounds the certificates from vaults in a report.
	maxCertificates = 100
	// maxWaiting bounds the groups of waiting requests in a report.
	maxWaiting = 300
	// maxLosses bounds the routes and server names that have lost their requests in a report.
	maxLosses = 100
	// maxCookieMisses bounds the caches without hits in a report.
	maxCookieMisses = 32
	// resendInterval is the number of heartbeats after which an unchanged report is sent again.
	resendInterval = 6
)

// statusReporter builds the status report that the node sends with its heartbeats. It is not safe for
// concurrent use.
type statusReporter struct {
	balancer *balancer.Balancer
	// integrity returns the results of the memory integrity checks. It may be nil.
	integrity func() controlclient.Integrity
	plan      func() *plan.Plan
	// draining reports whether the node is draining.
	draining func() bool
	// counters tracks the requests that wait for a response; nil when traffic is not reported.
	counters *counters.Set
	// limited may be nil.
	limited *diagnose.LimitedProxies
	// certificates returns the certificates of ssl_cert. It may be nil.
	certificates func() []tls.Certificate
	// cacheError returns the error of the disk cache or the prefix. It may be nil.
	cacheError func() string
	// leases tells whether cluster limits use outage shares. It may be nil.
	leases *lease.Node
	// sharedRedis may be nil.
	sharedRedis *sharedRedisWatch
	// shortages returns the capacities that plugins have reached.
	shortages func() []pluginhost.Shortage
	// cookieMisses is pluginhost.Host.CookieMisses.
	cookieMisses func(limit int) []string
	// tls returns the state of the TLS settings.
	tls func() []tlssource.Status
	// countryFault is DataPlane.countryFault. It may be nil.
	countryFault func() (fault string, stale bool)
	// stuckUsage is DataPlane.stuckUsage. It may be nil.
	stuckUsage func() *usage.Stuck
	// noCountries means that geoip_database is not set.
	noCountries bool
	// cacheDir is the directory of the disk cache.
	cacheDir  string
	last      []byte
	unchanged int
}

// report returns the report as JSON. It returns nil if the report is unchanged, unless force is set or
// resendInterval has passed.
func (r *statusReporter) report(force bool) []byte {
	p := r.plan()
	fields := map[string]any{
		"balancer":      r.balancer.Report(maxUnhealthyTargets),
		"dependencies":  retry.Statuses(),
		"tls_settings":  r.tls(),
		"configuration": map[string]any{"entities": p.EntityCount(), "routes": p.RouteCount(), "disk_bytes": dirSize(r.cacheDir)},
	}

	if expiring := p.ExpiringVaultCertificates(maxCertificates); len(expiring) > 0 {
		fields["vault_certificates"] = expiring
	}
	if losses := p.Former().Losses(maxLosses); len(losses) > 0 {
		fields["losses"] = losses
	}
	if shortages := r.shortages(); len(shortages) > 0 {
		fields["shortages"] = shortages
	}
	if caches := r.cookieMisses(maxCookieMisses); len(caches) > 0 {
		fields["cookie_misses"] = caches
	}
	if r.draining != nil && r.draining() {
		fields["draining"] = true
	}
	if r.cacheError != nil {
		fields["cache_error"] = r.cacheError()
	}
	if r.noCountries {
		fields["no_geoip"] = true
	}
	if r.countryFault != nil {
		if fault, stale := r.countryFault(); fault != "" {
			fields["geoip_error"] = fault
			fields["geoip_stale"] = stale
		}
	}

	if untried := retry.Untried(); len(untried) > 0 {
		fields["untried_dependencies"] = untried
	}
	if r.leases != nil {
		if began := r.leases.OutageBegan(); !began.IsZero() {
			fields["outage_shares_since"] = began.Unix()
		}
	}
	if r.stuckUsage != nil {
		if stuck := r.stuckUsage(); stuck != nil {
			fields["stuck_usage"] = stuck
		}
	}
	if r.sharedRedis != nil {
		fields["shared_redis"] = r.sharedRedis.list()
	}
	if r.limited != nil {
		fields["limited_proxies"] = r.limited.List()
	}
	if r.certificates != nil {
		fields["ssl_cert_expiry"] = firstExpiry(r.certificates())
	}

	if r.integrity != nil {
		if i := r.integrity(); i.Found > 0 {
			fields["integrity"] = map[string]any{
				"found": i.Found, "repaired": i.Repaired, "kind": i.Last.Kind, "id": i.Last.ID, "message": i.Last.Message, "at": i.LastAt.Unix(),
			}
		}
	}
	if r.counters != nil {
		if waiting := r.counters.Waiting(maxWaiting); len(waiting) > 0 {
			fields["waiting"] = map[string]any{"groups": waiting}
			force = true // an identical list now describes different requests
		}
		if stalled := r.counters.Stalled(maxWaiting); len(stalled) > 0 {
			fields["stalled"] = stalled
		}
	}

	b, err := json.Marshal(fields)
	if err != nil {
		return nil // cannot happen with strings and numbers
	}
	r.unchanged++
	if !force && bytes.Equal(b, r.last) && r.unchanged < resendInterval {
		return nil
	}
	r.last = b
	r.unchanged = 0
	return b
}

// firstExpiry returns when the first of the certificates expires, in Unix seconds, or 0 if there are none.
func firstExpiry(pairs []tls.Certificate) (first int64) {
	for i := range pairs {
		if leaf := pairs[i].Leaf; leaf != nil && (first == 0 || leaf.NotAfter.Unix() < first) {
			first = leaf.NotAfter.Unix()
		}
	}
	return first
}

// dirSize returns the total size of the regular files in a directory.
func dirSize(dir string) (n int64) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return 0 // nothing is cached yet
	}
	for _, e := range entries {
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() {
			n += info.Size()
		}
	}
	return n
}

// Package nodereport decodes and bounds the status that a node sends with its heartbeats.
package nodereport

import (
	"encoding/json"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/shared/dial/retry"
	"github.com/sluice-gateway/sluice/shared/process/tlssource"
)

// Report is the status that a node sends with its heartbeats. Sections that it has not sent are
// nil.
type Report struct {
	Balancer      *Balancer      `json:"balancer"`
	Configuration *Configuration `json:"configuration"`
	Integrity     *Integrity     `json:"integrity"`
	// Draining means that the node is shutting down and wants no new requests.
	Draining bool `json:"draining"`
	// Waiting is nil when no request is waiting for a response.
	Waiting *WaitingReport `json:"waiting,omitempty"`
	// Stalled lists the routes whose requests have waited for a response for 10 seconds or more.
	Stalled []Stalled `json:"stalled,omitempty"`
	// Losses lists what recent writes have cut off.
	Losses []Loss `json:"losses,omitempty"`
	// Dependencies lists the servers that the node's plugins and vaults have called.
	Dependencies []retry.Status `json:"dependencies,omitempty"`
	// UntriedDependencies is the result of retry.Untried.
	UntriedDependencies []string `json:"untried_dependencies,omitempty"`
	// SharedRedis lists the Redis servers with a memory limit that hold both a cache and rate limits.
	SharedRedis []SharedRedis `json:"shared_redis,omitempty"`
	// Shortages lists the capacities that the node's plugins have recently reached.
	Shortages []Shortage `json:"shortages,omitempty"`
	// CookieMisses lists the IDs of the cache plugins that only cookies keep from having hits.
	CookieMisses []string `json:"cookie_misses,omitempty"`
	// LimitedProxies lists the untrusted proxies that recently reached a rate limit, or a rule about clients.
	LimitedProxies []LimitedProxy `json:"limited_proxies,omitempty"`
	// TLSSettings is the state of the settings that name certificates.
	TLSSettings []tlssource.Status `json:"tls_settings,omitempty"`
	// VaultCertificates lists the invalid and expiring certificates that refer to a vault. Setting is the entity's ID.
	VaultCertificates []tlssource.Status `json:"vault_certificates,omitempty"`
	// SSLCertExpiry is when the first certificate of ssl_cert expires, in Unix seconds, or 0.
	SSLCertExpiry int64 `json:"ssl_cert_expiry,omitempty"`
	// CacheError is why the node's configuration would not survive a restart, or "".
	CacheError string `json:"cache_error,omitempty"`
	// GeoIPError is why the file of geoip_database is not in use, or "". GeoIPStale means that an earlier version is.
	GeoIPError string `json:"geoip_error,omitempty"`
	GeoIPStale bool   `json:"geoip_stale,omitempty"`
	// NoGeoIP means that geoip_database is not set. Older nodes do not say.
	NoGeoIP bool `json:"no_geoip,omitempty"`
	// OutageSharesSince is when the node's cluster limits began to use outage shares, in Unix seconds, or 0.
	OutageSharesSince int64 `json:"outage_shares_since,omitempty"`
	// StuckUsage is nil while the node's deliveries of usage succeed.
	StuckUsage *StuckUsage `json:"stuck_usage,omitempty"`
}

// StuckUsage is the requests that a node holds. FirstDay is their earliest UTC day, counted from the Unix epoch.
type StuckUsage struct {
	Requests uint64 `json:"requests"`
	FirstDay int64  `json:"first_day"`
	Error    string `json:"error"`
}

// SharedRedis is a server, named as in Dependencies, with its maxmemory-policy.
type SharedRedis struct {
	Name   string `json:"name"`
	Policy string `json:"policy,omitempty"`
}

// Shortage is a capacity that is too small for a plugin's traffic. Setting raises it, unless the node has lowered
// it under MemoryPressure.
type Shortage struct {
	Plugin         string `json:"plugin"`
	Kind           string `json:"kind"`
	Setting        string `json:"setting,omitempty"`
	MemoryPressure bool   `json:"memory_pressure,omitempty"`
}

// LimitedProxy is an untrusted proxy whose forwarded client address was ignored, and that got 429 from the plugin with the ID Plugin.
type LimitedProxy struct {
	Plugin  string     `json:"plugin"`
	Address netip.Addr `json:"address"`
	// Anonymous means that the request had no consumer or credential.
	Anonymous bool `json:"anonymous"`
	// Rule means that the plugin instead decides by the client's address or country, whatever the status.
	Rule bool `json:"rule,omitempty"`
}

// WaitingReport lists the proxied requests that were still waiting for a response at time At. The hub
// sets At when it receives the report.
type WaitingReport struct {
	Groups []Waiting `json:"groups"`
	At     time.Time `json:"at"`
}

// Waiting is the number of requests on one route that have waited for a response for the same number of
// whole seconds.
type Waiting struct {
	Workspace string `json:"workspace,omitempty"`
	Route     string `json:"route"`
	Seconds   uint16 `json:"seconds"`
	Requests  uint32 `json:"requests"`
}

// Stalled is a number of requests on one route, without uploads and streams. Seconds is the age of the oldest.
type Stalled struct {
	Service  string `json:"service"`
	Route    string `json:"route"`
	Seconds  uint32 `json:"seconds"`
	Requests uint32 `json:"requests"`
}

// Configuration describes the configuration that a node serves.
type Configuration struct {
	// Entities and Routes are counts. DiskBytes is the size of the disk cache.
	Entities  int64 `json:"entities"`
	Routes    int64 `json:"routes"`
	DiskBytes int64 `json:"disk_bytes"`
}

// Balancer describes the health of a node's upstream targets.
type Balancer struct {
	// Upstreams and Targets are counts.
	Upstreams int `json:"upstreams"`
	Targets   int `json:"targets"`
	// Unhealthy is the number of targets that receive no requests. UnhealthyTargets lists up to
	// maxUnhealthyTargets of them.
	Unhealthy        int               `json:"unhealthy"`
	UnhealthyTargets []UnhealthyTarget `json:"troubles"`
	// Failing lists the targets that still receive requests, but did not respond to the last ones. Older nodes
	// report none.
	Failing []UnhealthyTarget `json:"failing,omitempty"`
}

// UnhealthyTarget is a target to which a node sends no requests, or one that is failing.
type UnhealthyTarget struct {
	// Upstream and Target are ids.
	Upstream string `json:"upstream"`
	Target   string `json:"target"`
	// Health is UNHEALTHY or DNS_ERROR, unless the target is failing. Since is in Unix seconds.
	// Reason and Detail give the cause.
	Health string `json:"health"`
	Since  int64  `json:"since"`
	Reason string `json:"why"`
	Detail string `json:"detail"`
	// StaysDown is set if a failing target has failed for longer than a restart takes. Older nodes never set it.
	StaysDown bool `json:"stays_down,omitempty"`
}

// Integrity describes corruption that a node found in its in-memory configuration.
type Integrity struct {
	// Found is the number of corrupted entities, and Repaired the number that have been restored.
	Found    int `json:"found"`
	Repaired int `json:"repaired"`
	// Kind, ID and Message describe the latest corrupted entity.
	// At is when it was found, in Unix seconds.
	Kind    string `json:"kind"`
	ID      string `json:"id"`
	Message string `json:"message"`
	At      int64  `json:"at"`
}

const (
	// maxReport bounds the size of a report in bytes. The other limits truncate its lists and strings.
	maxReport           = 256 << 10
	maxUnhealthyTargets = 1000
	maxDetail           = 256
	maxLimitedProxies   = 32
	maxSharedRedis      = 16
	maxShortages        = 32
	maxCookieMisses     = 32
	maxTLSSettings      = 32
	maxCertificates     = 100
	maxWaiting          = 300
)

// Parse decodes and truncates a heartbeat's report. An invalid or oversized report yields the
// zero value.
func Parse(b []byte) (r Report) {
	if len(b) == 0 || len(b) > maxReport || json.Unmarshal(b, &r) != nil {
		return Report{}
	}

	r.CacheError = strings.ToValidUTF8(r.CacheError[:min(len(r.CacheError), maxDetail)], "")
	r.GeoIPError = strings.ToValidUTF8(r.GeoIPError[:min(len(r.GeoIPError), maxDetail)], "")
	if s := r.StuckUsage; s != nil {
		s.Error = strings.ToValidUTF8(s.Error[:min(len(s.Error), maxDetail)], "")
	}
	if i := r.Integrity; i != nil {
		for _, s := range []*string{&i.Kind, &i.ID, &i.Message} {
			*s = (*s)[:min(len(*s), maxDetail)]
		}
	}

	if w := r.Waiting; w != nil {
		w.Groups = slices.DeleteFunc(w.Groups, func(g Waiting) bool { return len(g.Workspace)+len(g.Route) > maxDetail })
		w.Groups = slices.Clone(w.Groups[:min(len(w.Groups), maxWaiting)])
	}

	r.Stalled = slices.DeleteFunc(r.Stalled, func(s Stalled) bool { return len(s.Service)+len(s.Route) > maxDetail })
	r.Stalled = slices.Clone(r.Stalled[:min(len(r.Stalled), maxWaiting)])
	r.Losses = truncateLosses(r.Losses)
	r.UntriedDependencies = slices.DeleteFunc(r.UntriedDependencies, func(name string) bool { return len(name) > 2*maxDetail })
	r.UntriedDependencies = slices.Clone(r.UntriedDependencies[:min(len(r.UntriedDependencies), retry.MaxStatuses)])

	r.LimitedProxies = slices.DeleteFunc(r.LimitedProxies, func(l LimitedProxy) bool { return len(l.Plugin)+len(l.Address.Zone()) > maxDetail })
	r.LimitedProxies = slices.Clone(r.LimitedProxies[:min(len(r.LimitedProxies), maxLimitedProxies)])
	r.SharedRedis = slices.DeleteFunc(r.SharedRedis, func(s SharedRedis) bool { return len(s.Name)+len(s.Policy) > 2*maxDetail })
	r.SharedRedis = slices.Clone(r.SharedRedis[:min(len(r.SharedRedis), maxSharedRedis)])
	r.Shortages = slices.DeleteFunc(r.Shortages, func(s Shortage) bool { return len(s.Plugin)+len(s.Kind)+len(s.Setting) > maxDetail })
	r.Shortages = slices.Clone(r.Shortages[:min(len(r.Shortages), maxShortages)])
	r.CookieMisses = slices.DeleteFunc(r.CookieMisses, func(id string) bool { return len(id) > maxDetail })
	r.CookieMisses = slices.Clone(r.CookieMisses[:min(len(r.CookieMisses), maxCookieMisses)])

	r.Dependencies = slices.Clone(r.Dependencies[:min(len(r.Dependencies), retry.MaxStatuses)])
	for i := range r.Dependencies {
		d := &r.Dependencies[i]
		for _, s := range []*string{&d.Kind, &d.Name, &d.Cause, &d.Reply} {
			*s = strings.ToValidUTF8((*s)[:min(len(*s), maxDetail)], "")
		}
	}

	r.TLSSettings = truncateStatuses(r.TLSSettings, maxTLSSettings)
	r.VaultCertificates = truncateStatuses(r.VaultCertificates, maxCertificates)

	out := r.Balancer
	if out == nil {
		return r
	}
	out.UnhealthyTargets = truncateTargets(out.UnhealthyTargets)
	out.Failing = truncateTargets(out.Failing)
	return r
}

func truncateTargets(list []UnhealthyTarget) []UnhealthyTarget {
	list = list[:min(len(list), maxUnhealthyTargets)]
	for i := range list {
		t := &list[i]
		for _, s := range []*string{&t.Upstream, &t.Target, &t.Health, &t.Reason, &t.Detail} {
			*s = (*s)[:min(len(*s), maxDetail)]
		}
	}
	return list
}

func truncateStatuses(list []tlssource.Status, limit int) []tlssource.Status {
	list = slices.Clone(list[:min(len(list), limit)])
	for i := range list {
		t := &list[i]
		for _, s := range []*string{&t.Setting, &t.Subject, &t.Error} {
			*s = strings.ToValidUTF8((*s)[:min(len(*s), maxDetail)], "")
		}
	}
	return list
}

// Size estimates the size in bytes of the report's lists.
func (f *Report) Size() (size int) {
	for _, d := range f.Dependencies {
		size += 100 + len(d.Kind) + len(d.Name) + len(d.Cause) + len(d.Reply)
	}

	for _, name := range f.UntriedDependencies {
		size += 10 + len(name)
	}

	for _, s := range f.Stalled {
		size += 100 + len(s.Service) + len(s.Route)
	}

	for _, l := range f.Losses {
		size += 200 + l.textSize()
	}

	for _, c := range f.VaultCertificates {
		size += 100 + len(c.Setting) + len(c.Subject) + len(c.Error)
	}

	if f.Balancer == nil {
		return size
	}

	for _, t := range slices.Concat(f.Balancer.UnhealthyTargets, f.Balancer.Failing) {
		size += 100 + len(t.Upstream) + len(t.Target) + len(t.Health) + len(t.Reason) + len(t.Detail)
	}
	return size
}

package acme

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

const (
	// Polling the config reads all plugins, so the poll interval is configPollFactor times the duration of
	// the last poll, clamped between minConfigPoll and maxConfigPoll.
	minConfigPoll    = 5 * time.Second
	maxConfigPoll    = 5 * time.Minute
	configPollFactor = 200
	// reconnectDelay is the time that data planes get to reconnect to a new leader, so that they serve its
	// challenges.
	reconnectDelay = time.Minute
	// renewNowKey is the storage key that, when written, triggers a renewal check of all certificates.
	renewNowKey = "sluice_acme:renew_now"
)

// background is the plugin's work on the leader. It keeps an issuer running for the current config.
type background struct {
	fleet       pdk.Fleet
	reconnectBy time.Time
	issuer      *issuer // nil while the plugin is not configured
	// looked is set after the first poll of the config. A config that changes later was written while this process was leader.
	looked bool
	// earlyOrders outlive their issuer, so that a stream of edits does not start an order again and again.
	earlyOrders sync.WaitGroup
}

// runIssuanceAndRenewal issues the certificates that data planes request, and renews the stored ones.
func runIssuanceAndRenewal(ctx context.Context, fleet pdk.Fleet, written <-chan pdk.EntityWrite) {
	b := &background{fleet: fleet, reconnectBy: time.Now().Add(reconnectDelay)}
	defer b.earlyOrders.Wait()
	defer b.stopIssuer()

	poll := time.NewTimer(0)
	defer poll.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-poll.C:
			poll.Reset(b.followConfig(ctx))
		case w := <-written:
			b.handleWrite(ctx, w)
		}
	}
}

// followConfig replaces the issuer if the config has changed, and returns the pause before the next call.
func (b *background) followConfig(ctx context.Context) time.Duration {
	began := time.Now()
	plugin, err := findPlugin(ctx, b.fleet, false)
	pause := min(max(time.Since(began)*configPollFactor, minConfigPoll), maxConfigPoll)
	switch {
	case errors.Is(err, errNotConfigured):
		if b.issuer != nil {
			b.forgetPlugin(ctx)
		}
	case err != nil:
		b.fleet.Logger().Debug("cannot read the config", "error", err) // the store reports its own outage
		return minConfigPoll
	case b.issuer == nil:
		b.startIssuer(ctx, plugin, b.reconnectBy)
	case !plugin.isSame(b.issuer.plugin):
		b.replacePlugin(ctx, plugin)
	case !bytes.Equal(plugin.Config, b.issuer.plugin.Config):
		b.stopIssuer()
		b.startIssuer(ctx, plugin, time.Time{})
	}

	b.looked = true
	return pause
}

func (b *background) startIssuer(ctx context.Context, plugin pluginEntity, reconnectBy time.Time) {
	s := newIssuer(b.fleet, plugin)
	s.reconnectBy = reconnectBy
	s.written = b.looked
	b.issuer = s

	running := s.start(ctx)
	b.earlyOrders.Go(func() { s.orderListedNames(running, ctx) })
}

// replacePlugin starts the issuer of a plugin that was created in place of the last one.
func (b *background) replacePlugin(ctx context.Context, plugin pluginEntity) {
	b.stopIssuer()
	if migrated, err := isMigrated(ctx, b.fleet); err == nil && !migrated { // a migration's record is about the new plugin
		b.forgetPlugin(ctx)
	}
	b.startIssuer(ctx, plugin, time.Time{})
}

// forgetPlugin is called when the plugin was deleted or disabled, which counts as an edit although the config is the same.
// It resets the backoffs and the listed names, so that all names count as new if the plugin is enabled again.
func (b *background) forgetPlugin(ctx context.Context) {
	b.stopIssuer()
	backoffErr := startOver(ctx, b.fleet)
	listedErr := saveListed(ctx, b.fleet, nameSet{})
	if err := errors.Join(backoffErr, listedErr); err != nil {
		b.fleet.Logger().Warn("cannot end the waits after failed orders", "error", err)
	}
}

func (b *background) stopIssuer() {
	if b.issuer != nil {
		b.issuer.stop()
		b.issuer = nil
	}
}

// handleWrite acts on a write by a data plane or the Admin API.
func (b *background) handleWrite(ctx context.Context, w pdk.EntityWrite) {
	var s struct{ Key string }
	if json.Unmarshal(w.Body, &s) != nil {
		return
	}

	requestedHost, requested := strings.CutPrefix(s.Key, certRequestPrefix)
	issuedHost, issued := strings.CutPrefix(s.Key, pairPrefix)
	if !requested && !issued && s.Key != renewNowKey {
		return
	}

	b.followConfig(ctx)
	if b.issuer == nil {
		return
	}

	switch {
	case requested:
		offer(b.issuer.requested, requestedHost) // data planes repeat a dropped request
	case issued:
		offer(b.issuer.issued, issuedHost) // the next listing finds a dropped host
	default:
		offer(b.issuer.renewNow, struct{}{})
	}
}

// offer sends v unless the channel is full.
func offer[T any](c chan<- T, v T) {
	select {
	case c <- v:
	default:
	}
}

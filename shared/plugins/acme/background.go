package acme

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

const (
	// renewEvery is how often certificates are looked at, and renewFirst when the first time:
	// data planes have come back then.
	renewEvery = 24 * time.Hour
	renewFirst = time.Minute
	// workers is how many certificates are made at a time for nodes that ask.
	workers = 4
	// renewNow has all certificates looked at when it is written.
	renewNow = "sluice_acme:renew_now"
)

// background makes the certificates that nodes ask for, and renews all.
func background(ctx context.Context, fleet pdk.Fleet, written <-chan pdk.EntityWrite) {
	var work sync.WaitGroup
	defer work.Wait()
	renew, hosts := make(chan struct{}, 1), make(chan string)
	for range workers {
		work.Go(func() {
			for host := range hosts {
				provide(ctx, fleet, host)
			}
		})
	}
	work.Go(func() { renewals(ctx, fleet, renew) })
	defer close(hosts)
	for {
		var w pdk.EntityWrite
		select {
		case <-ctx.Done():
			return
		case w = <-written:
		}
		var s struct{ Key string }
		if w.Op != pdk.WriteInsert || json.Unmarshal(w.Body, &s) != nil {
			continue
		}
		if s.Key == renewNow {
			select {
			case renew <- struct{}{}:
			default: // it is about to
			}
		}
		if host, ok := strings.CutPrefix(s.Key, wantedPrefix); ok {
			select {
			case <-ctx.Done():
				return
			case hosts <- host:
			}
		}
	}
}

// renewals looks at all certificates once a day, and when it is told to.
func renewals(ctx context.Context, fleet pdk.Fleet, now <-chan struct{}) {
	timer := time.NewTimer(renewFirst)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-now:
		case <-timer.C:
		}
		j, err := open(ctx, fleet, false)
		if err == nil {
			err = j.renew(ctx)
			j.close()
		}
		if err != nil && !errors.Is(err, errNone) && ctx.Err() == nil {
			fleet.Logger().Error("failed to renew certificates", "error", err)
		}
		timer.Reset(renewEvery)
	}
}

// renew renews what ends soon, and gives the nodes what others have renewed in the storage.
func (j *job) renew(ctx context.Context) error {
	keys, err := j.storage.list(ctx, renewPrefix)
	if err != nil {
		return err
	}
	if err := j.storage.set(ctx, renewLastRun, time.Now().Format(time.DateTime), 0); err != nil {
		return err
	}
	for _, key := range keys {
		host := strings.TrimPrefix(key, renewPrefix)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		p, text, err := j.load(ctx, host)
		switch {
		case err != nil:
		case p == nil:
			j.log.Warn("certificate due for renewal not found; removing its renewal entry", "host", host)
			err = j.storage.remove(ctx, key)
		case j.due(p):
			err = j.again(ctx, host, p)
		case text != "":
			err = j.serve(ctx, host, text)
		}
		if err != nil && ctx.Err() == nil {
			j.log.Error("failed to renew certificate", "host", host, "error", err)
		}
	}
	return nil
}

// provide has a host's certificate served that a node has asked for: the stored one, or a new one.
func provide(ctx context.Context, fleet pdk.Fleet, host string) {
	j, err := open(ctx, fleet, false)
	if errors.Is(err, errNone) {
		return
	}
	if err == nil {
		defer j.close()
		err = j.provide(ctx, host)
	}
	switch {
	case err == nil, ctx.Err() != nil:
	case errors.Is(err, errPaused): // what has failed was said
		fleet.Logger().Debug("certificate not issued yet", "host", host, "error", err)
	default:
		fleet.Logger().Error("failed to update certificate", "host", host, "error", err)
	}
}

func (j *job) provide(ctx context.Context, host string) error {
	if !isHost(host) || !j.allows(host) {
		return errors.New("a data plane requested a domain that is not allowed")
	}
	text, err := j.storage.get(ctx, pairPrefix+host)
	if err != nil {
		return err
	}
	if text == "" {
		return j.update(ctx, host, nil)
	}
	p, err := readPair(text)
	if err != nil {
		return err
	}
	if leaf, err := p.leaf(); err != nil || time.Now().After(leaf.NotAfter) {
		return j.again(ctx, host, p)
	}
	return j.serve(ctx, host, text)
}

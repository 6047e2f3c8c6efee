package acme

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/mholt/acmez/v3/acme"
)

// challengeTTL is the time after which a challenge expires, in case removing it fails.
const challengeTTL = time.Hour

// authorize completes the authorizations of the order for host that the CA does not remember as valid.
func (j *job) authorize(ctx context.Context, ca *caClient, account acme.Account, host string, order acme.Order) error {
	var pending []acme.Authorization
	for _, at := range order.Authorizations {
		a, err := ca.GetAuthorization(ctx, account, at)
		if err != nil {
			return fmt.Errorf("failed to fetch authz: %w", err)
		}
		if a.Status != acme.StatusValid {
			pending = append(pending, a)
		}
	}

	byDNS := j.DNS != nil && net.ParseIP(host) == nil // an address has no DNS challenge
	if byDNS && len(pending) > 0 {
		return j.authorizeByDNS(ctx, ca, account, host, pending)
	}
	for _, a := range pending {
		if err := j.authorizeByHTTP(ctx, ca, account, a); err != nil {
			return err
		}
	}
	return nil
}

// authorizeByHTTP completes the HTTP-01 challenge of one authorization.
func (j *job) authorizeByHTTP(ctx context.Context, ca *caClient, account acme.Account, a acme.Authorization) error {
	c, err := challengeOf(a, acme.ChallengeTypeHTTP01)
	if err != nil {
		return err
	}

	nodes := entityStorage{j.fleet}
	if err := nodes.publish(ctx, c.Token+challengeSuffix, c.KeyAuthorization, challengeTTL, propagationTimeout); err != nil {
		return fmt.Errorf("error registering challenge: %w", err)
	}
	defer func() {
		if err := nodes.remove(context.WithoutCancel(ctx), c.Token+challengeSuffix); err != nil {
			j.log.Warn("failed to remove a challenge; it will expire", "error", err)
		}
	}()

	return validate(ctx, ca, account, a, c)
}

func challengeOf(a acme.Authorization, kind string) (acme.Challenge, error) {
	for _, c := range a.Challenges {
		if c.Type == kind {
			return c, nil
		}
	}
	return acme.Challenge{}, errors.New("no challenge is registered and no challenge is valid: the CA does not offer " + kind)
}

// validate asks the CA to check a challenge, and waits for its verdict.
func validate(ctx context.Context, ca *caClient, account acme.Account, a acme.Authorization, c acme.Challenge) error {
	if _, err := ca.InitiateChallenge(ctx, account, c); err != nil {
		return fmt.Errorf("error start challenge check: %w", err)
	}
	if _, err := ca.PollAuthorization(ctx, account, a); err != nil {
		return fmt.Errorf("error checking challenge: %w", err)
	}
	return nil
}

package acme

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"
)

// attempts counts the failed orders of a listed name that has no certificate, whoever started them. They space only the
// renewer's retries. Handshakes have their own count, so that the first visitor does not wait for a backoff that grew
// while DNS pointed elsewhere.
type attempts struct {
	Count int `json:"count"`
	// LastAt is when the last order failed, in Unix seconds.
	LastAt int64 `json:"last_at"`
	// Token is the value of startOverKey for which Count holds. Unlike an epoch, it survives an edit of domains.
	Token string `json:"token,omitempty"`
}

// retryWait returns the time between the last failed order of a listed name and its retry.
func (c *config) retryWait(a attempts) time.Duration {
	return c.orderBackoff().Delay(max(a.Count-1, 0))
}

// startFirstRetries starts a renewer for each listed name that has a failure. A name that was never tried has none.
func (s *issuer) startFirstRetries(ctx context.Context, j *job, forced bool) error {
	keys, err := entityStorage{s.fleet}.list(ctx, failurePrefix)
	if err != nil {
		return err
	}

	for _, key := range keys {
		name := strings.TrimPrefix(key, failurePrefix)
		switch {
		case name == "" || !j.keepsCertificate(name):
		case j.lists(name):
			r := s.renewerOf(ctx, name)
			if forced {
				offer(r.changed, struct{}{}) // its wait has started over
			}
		case !j.isServed(ctx, name): // it may have been listed, and is now only allowed
			_ = j.endProblem(ctx, name) // the next listing does it again
		}
	}
	return nil
}

// retryFirstOrder is check for a host without a certificate. It returns errNoCertificate if there is nothing to retry.
func (r *renewer) retryFirstOrder(ctx context.Context) (next time.Time, err error) {
	s := r.issuer
	err = s.withJob(ctx, s.retries, func(j *job) error {
		f, err := j.failureToRetry(ctx, r.host)
		if err != nil {
			return err
		}

		pauseEnd, err := j.backoffEnd(ctx, r.host)
		if err != nil && !errors.Is(err, errBackoff) {
			return err
		}

		failedAt := latest(time.Unix(f.Attempts.LastAt, 0), r.retriedAt)
		next = latest(failedAt.Add(j.retryWait(f.Attempts)), pauseEnd, s.reconnectBy)
		if time.Now().Before(next) {
			return nil
		}

		err = s.orderEarly(ctx, j, r.host)
		if err == nil {
			r.retriedAt = time.Now()
		}
		return err
	})
	return next, err
}

// failureToRetry returns the failure of a listed name that still needs its first certificate, or else errNoCertificate.
func (j *job) failureToRetry(ctx context.Context, name string) (failure, error) {
	f, err := j.currentFailure(ctx, name)
	if err != nil {
		return f, err
	}
	if f.Cause == "" || !j.lists(name) {
		return f, errNoCertificate
	}

	stored, err := entityStorage{j.fleet}.get(ctx, listedKey)
	if err != nil {
		return f, err
	}
	if known := parseNameSet(stored); known[migratedMark] || !known[hashOf(name)] { // orderListedNames has yet to deal with it
		return f, errNoCertificate
	}

	needed, err := j.needsEarlyOrder(ctx, name, true)
	if needed || err != nil {
		return f, err
	}

	// The name has got a certificate in another way, such as an SNI entity.
	return f, cmp.Or(j.endProblem(ctx, name), errNoCertificate)
}

// endProblem takes a name that is not retried off the problem list, which promises retries. Handshakes keep their backoff.
func (j *job) endProblem(ctx context.Context, name string) error {
	f, err := loadFailure(ctx, j.fleet, name)
	if err != nil || !f.Lasting {
		return err
	}

	f.Lasting = false
	return saveFailure(ctx, j.fleet, name, f, day)
}

// forgetFirstOrder ends the retries of a name that has no certificate, and its problem.
func (j *job) forgetFirstOrder(ctx context.Context, name string) error {
	if j.isServed(ctx, name) {
		return nil
	}
	return clearFailure(ctx, j.fleet, name)
}

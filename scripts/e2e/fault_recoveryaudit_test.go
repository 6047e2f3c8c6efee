package e2e

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// auditedCustomer sends requests only during an audit.
const auditedCustomer = companyCustomers

// billAudit compares the requests that one customer sent with its bill and its quota.
type billAudit struct {
	c                         *company
	stop                      func()
	served                    atomic.Int64
	billedBefore, takenBefore int64
}

// startAudit has the customer call every node that is in service, until check is called.
func (c *company) startAudit() *billAudit {
	c.t.Helper()
	a := &billAudit{c: c}
	eventually(c.t, recoveryTime, func() (err error) {
		a.billedBefore, a.takenBefore, err = a.read()
		return err
	})

	ctx, cancel := context.WithCancel(c.t.Context())
	var calls sync.WaitGroup
	a.stop = func() {
		cancel()
		calls.Wait()
	}
	c.t.Cleanup(a.stop)

	call := func(n *member) {
		if served := c.callAsCustomer(n, auditedCustomer, companyPath(0, 0)); served {
			a.served.Add(1)
		}
	}
	for _, n := range c.nodes {
		call(n)
		calls.Go(func() {
			for ctx.Err() == nil {
				call(n)
				sleepContext(ctx, 100*time.Millisecond)
			}
		})
	}

	return a
}

// read returns the requests on the bill, and those taken from the quota.
func (a *billAudit) read() (billed, taken int64, err error) {
	r := a.c.first.try("GET", fmt.Sprintf("/consumers/c%d/usage", auditedCustomer), nil)
	if err := r.checkStatus(200); err != nil {
		return 0, 0, err
	}
	for _, quota := range r.list("quotas") {
		remaining, known := quota["remaining"].(float64)
		if known && quota["limit"] == float64(monthlyQuota) {
			return int64(r.number("requests")), monthlyQuota - int64(remaining), nil
		}
	}
	return 0, 0, errors.New("the monthly quota is unknown")
}

// check waits until all requests are counted. After a crash, it waits as long as a delivery may take.
func (a *billAudit) check(event recoveryEvent) {
	a.c.t.Helper()
	a.stop()
	served := a.served.Load()
	deadline := time.Now().Add(recoveryTime)
	if event.isCrash {
		deadline = time.Now().Add(15 * time.Second)
	}
	for {
		billed, taken, err := a.read()
		billed -= a.billedBefore
		taken -= a.takenBefore
		isLate := time.Now().After(deadline)
		isComplete := err == nil && min(billed, taken) >= served
		mayLack := err == nil && event.isCrash
		if max(billed, taken) > served || isLate && !isComplete && !mayLack {
			a.c.t.Fatalf("in %s, a customer sent %d requests, but %d are on its bill and %d were taken from its quota (%v)",
				event.name, served, billed, taken, err)
		}
		if isComplete || isLate {
			return
		}
		sleepContext(a.c.t.Context(), time.Second/2)
	}
}

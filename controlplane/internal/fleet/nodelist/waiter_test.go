package nodelist

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// When thousands of nodes acknowledge at once, a waiter for all of them recounts only after enough
// acknowledgments.
func TestWaitersAreNotWokenEarly(t *testing.T) {
	l := &List{waiters: map[*waiter]struct{}{}}
	w := &waiter{remaining: 3, wake: make(chan struct{}, 1)}
	l.waiters[w] = struct{}{}
	for i, want := range []int{0, 0, 1, 1} {
		l.countAckLocked()
		if got := len(w.wake); got != want {
			t.Errorf("woken %d times after %d answers, want %d", got, i+1, want)
		}
	}
	<-w.wake
	w.remaining = 3
	l.waiters[w] = struct{}{}
	if l.wakeWaitersLocked(); len(w.wake) != 1 {
		t.Error("something else than an answer wakes nobody")
	}
}

// A waiter may recount for another reason, such as a timeout, before it consumes its signal. Waking it
// again must not block the list.
func TestWakingWaiterTwiceDoesNotBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &List{waiters: map[*waiter]struct{}{}}
		w := &waiter{remaining: 1, wake: make(chan struct{}, 1)}
		var woken atomic.Int32
		go func() {
			for range 2 {
				l.waiters[w] = struct{}{}
				l.wakeWaitersLocked()
				woken.Add(1)
			}
		}()
		synctest.Wait()
		if got := woken.Load(); got != 2 {
			t.Errorf("the list stands still after it has woken somebody %d times", got)
		}
		<-w.wake // unblocks the list
	})
}

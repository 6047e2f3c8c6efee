package openidconnect

import (
	"hash/maphash"
	"sync"
)

const (
	daySeconds = 24 * 3600
	// periodSeconds is the precision with which a quota notices that records have expired.
	periodSeconds = 600
	// userGroups is the number of counters among which a quota's reserve divides the users.
	userGroups = 1 << 14
)

// userSeed is secret, so that nobody can choose a name in another user's group.
var userSeed = maphash.MakeSeed()

// quota limits the records of one kind that a node writes, so that a login loop cannot fill the store. A
// record counts until it expires or the day (UTC) ends. Times are in Unix seconds.
type quota struct {
	// limit is the amount that all users share.
	limit int64
	// reserve is the number of further records that each group of users can write in a day. It keeps the
	// user who has used up limit from blocking the others.
	reserve uint8

	mu          sync.Mutex
	day         int64
	used        [daySeconds / periodSeconds]int64
	usedReserve [userGroups]uint8
}

// take counts a user's new record, and reports whether there is room for it.
func (q *quota) take(user string, amount, now, expires int64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if day := now / daySeconds; day != q.day {
		q.day = day
		clear(q.used[:])
		clear(q.usedReserve[:])
	}

	period := q.periodLocked(now)
	if q.used[period]+amount <= q.limit {
		q.addLocked(amount, period, q.periodLocked(expires))
		return true
	}

	group := maphash.String(userSeed, user) % userGroups
	if q.usedReserve[group] >= q.reserve {
		return false
	}
	q.usedReserve[group]++
	return true
}

// extend counts a record until a later expiry, if it was created today.
func (q *quota) extend(amount, created, oldExpiry, newExpiry int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if created/daySeconds == q.day {
		q.addLocked(amount, q.periodLocked(oldExpiry)+1, q.periodLocked(newExpiry))
	}
}

// periodLocked returns the period of the day that is nearest to a time.
func (q *quota) periodLocked(at int64) int64 {
	return min(max(at-q.day*daySeconds, 0), daySeconds-1) / periodSeconds
}

func (q *quota) addLocked(amount, firstPeriod, lastPeriod int64) {
	for period := firstPeriod; period <= lastPeriod; period++ {
		q.used[period] += amount
	}
}

package dial

import "sync/atomic"

var blocker atomic.Pointer[func(address string) error]

// Block makes every connection of the process fail for which check returns an error, until restore is
// called. check gets the address before it is resolved. Calls must not overlap.
func Block(check func(address string) error) (restore func()) {
	blocker.Store(&check)
	return func() { blocker.Store(nil) }
}

// Blocked returns the error with which Block refuses an address, or nil. Call it before using a library
// that opens connections without this package.
func Blocked(address string) error {
	if check := blocker.Load(); check != nil {
		return (*check)(address)
	}
	return nil
}

package validate

import (
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
)

// InParallel calls fn for each element on up to GOMAXPROCS goroutines and joins their errors. A panic
// in fn is re-raised in the caller, where the request's goroutine can recover it.
func InParallel[T any](list []T, fn func(T) error) error {
	workers := min(runtime.GOMAXPROCS(0), len(list))
	if workers < 2 {
		for _, e := range list {
			if err := fn(e); err != nil {
				return err
			}
		}
		return nil
	}

	var wg sync.WaitGroup
	var next atomic.Int64
	errs := make([]error, workers)
	var panicked atomic.Pointer[string]
	for w := range workers {
		wg.Go(func() {
			defer func() {
				if r := recover(); r != nil {
					message := fmt.Sprintf("%v\n%s", r, debug.Stack())
					panicked.Store(&message)
				}
			}()
			for i := next.Add(1) - 1; i < int64(len(list)) && errs[w] == nil; i = next.Add(1) - 1 {
				errs[w] = fn(list[i])
			}
		})
	}
	wg.Wait()

	if message := panicked.Load(); message != nil {
		panic(*message)
	}
	return errors.Join(errs...)
}

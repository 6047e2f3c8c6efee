package firewall

import (
	"io"
	"sync"

	"github.com/sluice-gateway/sluice/shared/nginxconf/seclang"
)

// A control plane shares no state between configs, and a file often has the same rules on thousands of routes.
var (
	recentPrograms = memo[*program]{limit: 32}
	recentErrors   = memo[struct{}]{limit: 10_000}
)

// validate returns a source's program, or the error that compiling it would give. It also refuses rules that grow
// without a bound, which a node still serves if they are stored.
func validate(source ruleSource) (*program, error) {
	key := source.key()
	p, err := recentPrograms.get(key, func() (*program, error) { return assemble(source) })
	if err != nil || p.lastLine == 0 {
		return p, err
	}

	_, err = recentErrors.get(key, func() (struct{}, error) {
		directives, _ := seclang.Parse(source.rules) // assemble has read them
		if err := checkGrowth(directives); err != nil {
			return struct{}{}, err
		}

		waf, err := compile(p.outline())
		if err == nil {
			_ = waf.(io.Closer).Close() // it has opened nothing
		}
		return struct{}{}, err
	})
	return p, err
}

// memo remembers results by key, and forgets all of them at its limit. It is safe for concurrent use.
type memo[T any] struct {
	limit int

	mu      sync.Mutex
	results map[string]func() (T, error)
}

func (m *memo[T]) get(key string, compute func() (T, error)) (T, error) {
	m.mu.Lock()
	result := m.results[key]
	if result == nil {
		if m.results == nil || len(m.results) == m.limit {
			m.results = map[string]func() (T, error){}
		}
		result = sync.OnceValues(compute)
		m.results[key] = result
	}
	m.mu.Unlock()

	return result()
}

package firewall

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"sort"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/corazawaf/coraza/v3"
)

// ruleSource is the part of a config that must be compiled. The paranoia level, the threshold and the exclusions are applied
// to each request instead, so that configs which differ only in them share a ruleSet.
type ruleSource struct {
	rules             string
	core, inspectBody bool
	maxValues         int
	// unscreened leaves all rules to Coraza. It is the same for all configs of a process.
	unscreened bool
}

func (s ruleSource) key() string {
	return fmt.Sprintf("rules:%t:%t:%d:%x", s.core, s.inspectBody, s.maxValues, sha256.Sum256([]byte(s.rules)))
}

// ruleSet is a ruleSource that is assembled and compiled once, on first use. It is safe for concurrent use.
type ruleSet struct {
	// program is quick, and waf takes up to a quarter of a second.
	program  func() (*program, error)
	waf      func() (coraza.WAF, error)
	compiled atomic.Bool
	// hurry calls waf in the background. started is closed when this set begins to compile.
	hurry   func()
	started chan struct{}
}

var (
	// compiling lets a process compile one rule set at a time.
	compiling sync.Mutex
	// compilingAhead keeps the rule sets that no request needs yet out of the queue for compiling.
	compilingAhead sync.Mutex
)

func newRuleSet(source ruleSource) *ruleSet {
	s := &ruleSet{program: sync.OnceValues(func() (*program, error) { return assemble(source) }), started: make(chan struct{})}
	s.waf = sync.OnceValues(func() (coraza.WAF, error) {
		p, err := s.program()
		if err != nil {
			return nil, err
		}

		compiling.Lock()
		defer compiling.Unlock()
		close(s.started)

		waf, err := compile(p)
		s.compiled.Store(err == nil)
		return waf, err
	})

	// This goroutine ends by itself. The goroutine that build starts is not enough, because it may stop before the config's last request.
	s.hurry = sync.OnceFunc(func() {
		go func() { _, _ = s.waf() }() // the requests get the error
	})
	return s
}

// compileWhenIdle compiles the rules before a request needs them, unless ctx ends first.
func (s *ruleSet) compileWhenIdle(ctx context.Context) error {
	if s.compiled.Load() {
		return nil
	}

	compilingAhead.Lock()
	defer compilingAhead.Unlock()
	if ctx.Err() != nil {
		return nil //nolint:nilerr // the config is gone
	}
	_, err := s.waf()
	return err
}

// Close drops the regular expressions that no other rule set uses.
func (s *ruleSet) Close() error {
	if !s.compiled.Load() {
		return nil
	}
	waf, _ := s.waf() // compiled means that there was no error
	return waf.(io.Closer).Close()
}

// compile compiles a program. An error names the line of config.rules that causes it, which Coraza does not report.
func compile(p *program) (coraza.WAF, error) {
	waf, err := newWAF(p.text(p.lastLine))
	if err == nil {
		return waf, nil
	}

	// Binary search for the first line with which the program fails. While a WAF is open, the later ones share its patterns.
	var open []coraza.WAF
	line := sort.Search(p.lastLine, func(line int) bool {
		waf, lineErr := newWAF(p.text(line))
		if lineErr != nil {
			err = lineErr
			return true
		}
		open = append(open, waf)
		return false
	})
	for _, waf := range open {
		_ = waf.(io.Closer).Close() // it has opened nothing
	}

	if strings.Contains(err.Error(), "error parsing regexp") {
		return nil, fmt.Errorf("line %d: %.200s; patterns have the syntax of RE2, without lookarounds and backreferences", line, err.Error())
	}
	return nil, fmt.Errorf("line %d: %.200s", line, err.Error())
}

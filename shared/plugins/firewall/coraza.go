package firewall

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"sync"
	_ "unsafe" // for go:linkname

	coreruleset "github.com/corazawaf/coraza-coreruleset/v4"
	"github.com/corazawaf/coraza/v3"
	"github.com/corazawaf/coraza/v3/collection"
	"github.com/corazawaf/coraza/v3/experimental/plugins"
	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
	"github.com/corazawaf/coraza/v3/types"
	"github.com/corazawaf/coraza/v3/types/variables"
)

// corazaUsesFiles makes Coraza need a writable temporary directory, and copy uploads to it. Its build tag no_fs_access
// clears it too, but "go install" and the builds of custom gateways do not pass that.
//
//go:linkname corazaUsesFiles github.com/corazawaf/coraza/v3/internal/environment.HasAccessToFS
var corazaUsesFiles bool

// checkpointRule returns a rule that calls the inspection between two others, and ends it on request. It has no ID, so no
// rule can remove it.
func checkpointRule(phase int) string {
	return fmt.Sprintf(`SecRule REQUEST_METHOD "@checkpoint" "phase:%d,pass,nolog,t:none,ctl:ruleEngine=Off"`, phase)
}

// transaction is what an inspection uses of Coraza's transaction, whose type is internal.
type transaction interface {
	types.Transaction
	operatorCache
	Variables() plugintypes.TransactionVariables
	Collection(variables.RuleVariable) collection.Collection
	Interrupt(*types.Interruption)
	IsDetectionOnlyInterrupted() bool
	RemoveRuleByID(id int)
	RemoveRuleTargetByID(id int, variable variables.RuleVariable, key string, keyPattern *regexp.Regexp)
}

// operatorCache holds what the operators of one transaction share.
type operatorCache interface{ OperatorCache() map[any]any }

// checkpoint is the operator of checkpointRule, and its key in the operatorCache.
type checkpoint struct{}

// Evaluate reports whether the inspection must stop.
func (checkpoint) Evaluate(tx plugintypes.TransactionState, _ string) bool {
	in := tx.(operatorCache).OperatorCache()[checkpoint{}].(*inspection)
	return !in.checkpoint()
}

// setUpCoraza changes Coraza's globals. It removes what reaches outside the process, in case Coraza finds it in a rule
// where checkDirective does not.
var setUpCoraza = sync.OnceFunc(func() {
	corazaUsesFiles = false
	plugins.RegisterOperator("checkpoint", func(plugintypes.OperatorOptions) (plugintypes.Operator, error) { return checkpoint{}, nil })

	plugins.RegisterAction("setenv", func() plugintypes.Action { return forbiddenAction{} })
	for _, name := range []string{"inspectFile", "rbl"} {
		plugins.RegisterOperator(name, func(plugintypes.OperatorOptions) (plugintypes.Operator, error) { return nil, errForbidden })
	}
})

var errForbidden = errors.New("rules cannot reach outside the process")

// forbiddenAction is an action that no rule can have.
type forbiddenAction struct{}

func (forbiddenAction) Init(plugintypes.RuleMetadata, string) error                     { return errForbidden }
func (forbiddenAction) Evaluate(plugintypes.RuleMetadata, plugintypes.TransactionState) {}
func (forbiddenAction) Type() plugintypes.ActionType {
	return plugintypes.ActionTypeNondisruptive
}

// newWAF compiles directives, which can read no file but the Core Rule Set's lists of words. The result is an io.Closer.
func newWAF(directives string) (coraza.WAF, error) {
	setUpCoraza()

	lists, err := fs.Sub(coreruleset.FS, coreFolder)
	if err != nil {
		return nil, fmt.Errorf("open the Core Rule Set: %w", err)
	}

	waf, err := coraza.NewWAF(coraza.NewWAFConfig().WithRootFS(lists).WithDirectives(directives))
	if cause := errors.Unwrap(errors.Unwrap(err)); cause != nil {
		return nil, cause // the outer errors only say that a directive is invalid
	}
	return waf, err
}

// setVariable sets one of the variables that Coraza's body parsers set.
func setVariable(variable any, value string) { variable.(interface{ Set(string) }).Set(value) }

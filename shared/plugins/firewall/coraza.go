package firewall

import (
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"regexp"
	"slices"
	"sync"
	_ "unsafe" // for go:linkname

	coreruleset "github.com/corazawaf/coraza-coreruleset/crs/v4"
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

// The screen runs Coraza's own operators and transformations, for which its API has no lookup.

//go:linkname corazaOperator github.com/corazawaf/coraza/v3/internal/operators.Get
func corazaOperator(name string, options plugintypes.OperatorOptions) (plugintypes.Operator, error)

//go:linkname corazaTransformation github.com/corazawaf/coraza/v3/internal/transformations.GetTransformation
func corazaTransformation(name string) (plugintypes.Transformation, error)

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

// watchRemovals returns a test of whether an exclusion or a ctl action has turned a rule off. Coraza's API tells only the ranges.
// It is for the screen, and needs testedCoraza.
func watchRemovals(tx transaction) func(id int) bool {
	byID := reflect.ValueOf(tx).Elem().FieldByName("ruleRemoveByID")
	ranges := tx.(interface{ GetRuleRemoveByIDRanges() [][2]int })

	return func(id int) bool {
		inRange := func(r [2]int) bool { return r[0] <= id && id <= r[1] }
		return byID.MapIndex(reflect.ValueOf(id)).IsValid() || slices.ContainsFunc(ranges.GetRuleRemoveByIDRanges(), inRange)
	}
}

// operatorCache holds what the operators of one transaction share.
type operatorCache interface{ OperatorCache() map[any]any }

// setUpCoraza changes Coraza's globals. It removes what reaches outside the process, in case Coraza finds it in a rule
// where checkDirective does not.
var setUpCoraza = sync.OnceFunc(func() {
	corazaUsesFiles = false
	plugins.RegisterOperator("checkpoint", newCheckpoint)
	plugins.RegisterOperator("screened", func(options plugintypes.OperatorOptions) (plugintypes.Operator, error) {
		return newScreenedOperator(options)
	})

	plugins.RegisterTransformation(lookalikesStep, escapeLookalikes)
	plugins.RegisterTransformation(dottedNamesStep, hideDottedNames)
	plugins.RegisterTransformation(pipesStep, addPipes)
	for _, syntax := range callSyntaxes {
		plugins.RegisterTransformation(syntax.step, syntax.hideAsides)
	}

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

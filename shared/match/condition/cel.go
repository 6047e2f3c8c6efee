package condition

import (
	"errors"
	"fmt"
	"strings"
	"sync"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/interpreter"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Limits of a CEL condition.
const (
	// maxLength is the longest condition, in bytes. It allows Kong's limit of 1,024 characters at 4
	// bytes each, plus the text that AsCEL adds.
	maxLength = 4<<10 + len(celPrefix+celSuffix)
	maxDepth  = 100
	// maxCost limits one evaluation, in cel-go's cost units: about one per operation, or one per ten
	// bytes that an operation reads.
	maxCost = 100_000
	// maxMemory limits the size of one value, in cel-go's units. maxCost alone is not enough, because
	// it undercounts operations whose types are known only at run time.
	maxMemory = 100_000
)

// baseEnv is built on first use, so that processes without CEL conditions do not pay for it.
var baseEnv = sync.OnceValues(func() (*cel.Env, error) {
	return cel.NewEnv(
		cel.ParserRecursionLimit(maxDepth), cel.CrossTypeNumericComparisons(true),
		cel.ASTValidators(cel.ValidateRegexLiterals(), cel.ValidateDurationLiterals(), cel.ValidateTimestampLiterals()),
	)
})

type celProgram struct {
	program cel.Program
	// fields holds the fields that the condition uses, keyed by CEL variable name.
	fields map[string]variable
	// claims is the result of Condition.Claims.
	claims []string
	// fallback is the second argument of default(), nil without one.
	fallback *bool
}

// variable is a field and its index in input.values.
type variable struct {
	field
	index int
	// claims has the name of the claim that the field reads, if any.
	claims []string
}

func parseCEL(source string) (*cel.Env, *cel.Ast, error) {
	if len(source) > maxLength {
		return nil, nil, fmt.Errorf("longer than %d bytes", maxLength)
	}
	env, err := baseEnv()
	if err != nil {
		return nil, nil, err
	}
	tree, issues := env.Parse(source)
	return env, tree, firstIssue(issues)
}

func compileCEL(source string) (*celProgram, error) {
	env, tree, err := parseCEL(source)
	if err != nil {
		return nil, err
	}

	p := &celProgram{}
	root := tree.NativeRep().Expr()
	if p.fallback, err = unwrapDefault(root); err != nil {
		return nil, err
	}
	if size, err := regexSize(root); err != nil {
		return nil, err
	} else if size > schema.MaxRegexSize {
		return nil, fmt.Errorf("regular expressions are too large: the limit is %d instructions", schema.MaxRegexSize)
	}
	if p.fields, err = bindFields(root); err != nil {
		return nil, err
	}
	p.claims = claimsOf(p.fields)

	var declarations []cel.EnvOption
	for name, v := range p.fields {
		declarations = append(declarations, cel.Variable(name, v.typ))
	}
	if env, err = env.Extend(declarations...); err != nil {
		return nil, err
	}

	tree, issues := env.Check(tree)
	if err := firstIssue(issues); err != nil {
		return nil, err
	}
	if t := tree.OutputType(); t.Kind() != types.BoolKind && t.Kind() != types.DynKind {
		return nil, fmt.Errorf("the result is of type %s, expected bool", t)
	}

	p.program, err = env.Program(tree, cel.CostLimit(maxCost), cel.MemoryLimit(maxMemory), cel.OptimizeRegex(interpreter.MatchesRegexOptimization))
	return p, err
}

// firstIssue returns the first error on one line, or nil.
func firstIssue(issues *cel.Issues) error {
	if issues.Err() == nil {
		return nil
	}
	e := issues.Errors()[0]
	message := strings.TrimSuffix(e.Message, " (in container '')")
	return fmt.Errorf("line %d, column %d: %s", max(e.Location.Line(), 1), max(e.Location.Column(), 0)+1, schema.Shorten(message))
}

// unwrapDefault replaces default(e, fallback) at the root with e.
func unwrapDefault(root ast.Expr) (fallback *bool, err error) {
	if isDefault(root) {
		args := root.AsCall().Args()
		if len(args) != 2 || args[1].Kind() != ast.LiteralKind || args[1].AsLiteral().Type() != types.BoolType {
			return nil, errors.New("default() takes an expression and true or false")
		}
		fallback = new(args[1].AsLiteral() == types.True)
		root.SetKindCase(args[0])
	}
	ast.PreOrderVisit(root, ast.NewExprVisitor(func(e ast.Expr) {
		if isDefault(e) {
			err = errors.New("default() must wrap the whole condition")
		}
	}))
	return fallback, err
}

func isDefault(e ast.Expr) bool {
	return e.Kind() == ast.CallKind && e.AsCall().FunctionName() == "default" && !e.AsCall().IsMemberFunction()
}

// regexSize returns the sum of schema.RegexSize over the patterns passed to matches(). The patterns
// must be string literals, because any other pattern would be compiled on each request, outside the
// cost limit.
func regexSize(root ast.Expr) (size int, err error) {
	ast.PreOrderVisit(root, ast.NewExprVisitor(func(e ast.Expr) {
		if e.Kind() != ast.CallKind || e.AsCall().FunctionName() != "matches" || len(e.AsCall().Args()) == 0 || size > schema.MaxRegexSize {
			return
		}
		args := e.AsCall().Args()
		pattern, ok := stringLiteral(args[len(args)-1])
		if !ok {
			err = errors.New("the pattern of matches() must be a string literal")
		}
		size += schema.RegexSize(pattern)
	}))
	return size, err
}

func (p *celProgram) eval(in *input) (bool, error) {
	in.values = make([]ref.Val, len(p.fields))
	in.fields = p.fields

	out, _, err := p.program.Eval(in)
	if result, ok := out.(types.Bool); ok && err == nil {
		return bool(result), nil
	}

	// The fallback of default() does not apply when a limit is reached, because a client could reach
	// one on purpose to bypass the condition.
	if _, cancelled := errors.AsType[interpreter.EvalCancelledError](err); cancelled {
		return false, fmt.Errorf("%w: %w", ErrLimit, err)
	}

	switch {
	case in.limitErr != nil:
		return false, fmt.Errorf("%w: %w", ErrLimit, in.limitErr)
	case in.undecidedErr != nil: // no fallback, or missing data could let a denied request through
		return false, in.undecidedErr
	case p.fallback != nil:
		return *p.fallback, nil
	case err == nil:
		return false, fmt.Errorf("the result is of type %s, expected bool", out.Type().TypeName())
	}
	return false, withoutValues(err)
}

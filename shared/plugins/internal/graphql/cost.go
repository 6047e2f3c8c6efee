package graphql

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/vektah/gqlparser/v2/ast"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

const (
	// saturation keeps products finite.
	saturation = 1e100
	// maxSteps bounds the work for one request. A step prices a field for one type.
	maxSteps = 200_000
	// maxNumberLength bounds the work for an argument.
	maxNumberLength = 100
)

var errUnknownField = errors.New("the query selects a field that the service's schema does not have")

// pricer walks operations. It visits each fragment once, however often that is spread.
type pricer struct {
	x     *pdk.Exchange
	types *typeSystem
	// plain is the cost of an operation, and of a field without a decoration.
	plain float64
	steps int
	err   error

	op *Operation
	// fragments holds costs by name, and -1 for a fragment that is being visited.
	fragments map[string]float64
}

func (p *pricer) batch(operations []*Operation) (total float64, _ error) {
	for _, op := range operations {
		p.op = op
		p.fragments = map[string]float64{}
		total += max(1, p.plain+p.selections(p.types.roots[op.Operation], op.SelectionSet))
	}
	return total, p.err
}

func (p *pricer) fail(err error) float64 {
	p.err = cmp.Or(p.err, err)
	return 0
}

func (p *pricer) selections(parent string, set ast.SelectionSet) (total float64) {
	for _, selection := range set {
		switch s := selection.(type) {
		case *ast.Field:
			total += p.field(parent, s)
		case *ast.InlineFragment:
			total += p.selections(cmp.Or(s.TypeCondition, parent), s.SelectionSet)
		case *ast.FragmentSpread:
			total += p.fragment(s.Name)
		}
	}
	return min(total, saturation)
}

func (p *pricer) fragment(name string) float64 {
	f := p.op.fragments[name]
	cost, visited := p.fragments[name]
	if f == nil || cost < 0 {
		return p.fail(errors.New("a fragment is undefined, or spreads itself"))
	}
	if !visited {
		p.fragments[name] = -1
		cost = p.selections(f.TypeCondition, f.SelectionSet)
		p.fragments[name] = cost
	}
	return cost
}

// field returns the highest cost among the types that may resolve a field.
func (p *pricer) field(parent string, f *ast.Field) (cost float64) {
	declared := p.types.find(parent, f.Name)
	if declared == nil && (f.Name == "__typename" || strings.HasPrefix(parent, "__")) {
		return p.plain + p.selections("__", f.SelectionSet)
	}
	if declared == nil {
		return p.fail(fmt.Errorf("%w: %.64q", errUnknownField, f.Name))
	}
	p.steps += len(declared.resolvers)
	if p.steps > maxSteps {
		return p.fail(errors.New("the query is too complex"))
	}
	below := p.selections(declared.result, f.SelectionSet)
	for _, r := range declared.resolvers {
		add, factor := p.weights(r, f)
		cost = max(cost, add+factor*below)
	}
	return cost
}

func (p *pricer) weights(r *field, f *ast.Field) (add, factor float64) {
	d := findDecoration(p.x, r.paths)
	if d == nil {
		return p.plain, 1
	}
	add = d.AddConstant
	for _, name := range d.AddArguments {
		add += p.term(r, f, d.AddArguments, name)
	}
	factor = d.MulConstant
	for _, name := range d.MulArguments {
		factor = min(factor*max(1, p.term(r, f, d.MulArguments, name)), saturation) // one 0 must not cancel the others
	}
	return add, factor
}

// term returns what one of a decoration's arguments contributes. Relay's first and last bound the same page, so
// together they count once.
func (p *pricer) term(r *field, f *ast.Field, names []string, name string) float64 {
	switch {
	case name == "last" && slices.Contains(names, "first"):
		return 0
	case name != "first" || !slices.Contains(names, "last"):
		return p.argument(r, f, name)
	}
	first, _ := p.given(f, "first")
	last, _ := p.given(f, "last")
	if size := max(first, last); size >= 1 {
		return size
	}
	return max(p.argument(r, f, "first"), p.argument(r, f, "last")) // a server may take 0 for absent
}

// argument returns the value of an argument, or else its default in the schema, or else 0.
func (p *pricer) argument(r *field, f *ast.Field, name string) float64 {
	if n, ok := p.given(f, name); ok {
		return n
	}
	if p.types.isGuessed() {
		return p.fail(fmt.Errorf("%s needs the argument %s: %w", r.paths[0], name, errUnknownDefault))
	}
	return r.defaults[name]
}

// given returns the value that the request gives an argument.
func (p *pricer) given(f *ast.Field, name string) (_ float64, found bool) {
	var value any
	count := 0
	for _, a := range f.Arguments {
		if a.Name != name {
			continue
		}
		count++
		value = literal(a.Value)
		if a.Value.Kind == ast.Variable {
			value = p.op.variables[a.Value.Raw]
		}
	}

	if value == nil && count <= 1 {
		return 0, false
	}

	n, ok := quantity(value)
	if !ok || count > 1 {
		return p.fail(fmt.Errorf("the argument %s must be one number that is not negative", name)), true
	}
	return n, true
}

// quantity refuses negative numbers, which mean "all" to some servers.
func quantity(value any) (_ float64, ok bool) {
	text, _ := value.(string)
	if number, isNumber := value.(json.Number); isNumber {
		text = string(number)
	}
	if len(text) > maxNumberLength {
		return 0, false
	}
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || n < 0 || math.IsNaN(n) {
		return 0, false
	}
	return min(n, saturation), true
}

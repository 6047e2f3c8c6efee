package condition

import (
	"fmt"
	"slices"
	"strings"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"

	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// maxMistakes bounds the mistakes that are reported for one text.
const maxMistakes = 4

// The operators of route expressions, to which those of CEL are converted. opElement is CEL's "text" in FIELD.
const (
	opEqual    = "=="
	opNotEqual = "!="
	opPrefix   = "^="
	opSuffix   = "=^"
	opContains = "contains"
	opRegex    = "~"
	opElement  = "in"
)

var celOperators = map[string]string{
	operators.Equals: opEqual, operators.NotEquals: opNotEqual,
	"startsWith": opPrefix, "endsWith": opSuffix, "contains": opContains, "matches": opRegex,
}

// Review is what can be said about a valid condition or route expression without a request.
type Review struct {
	// Mistakes describe the comparisons that have the same result for all requests. They quote only public fields' literals.
	Mistakes []Mistake
	// ReadsConsumer means that the text uses a field that only an authentication plugin sets.
	ReadsConsumer bool
	// Literals are the public texts that fields are compared with, apart from those of Mistakes and those inside lower().
	Literals []Literal
}

// Literal is a text that a field is compared with as a whole, or as a prefix.
type Literal struct {
	Field, Text string
	IsPrefix    bool
}

// Mistake is a finding as a clause, and its fix as a sentence.
type Mistake struct{ Message, Fix string }

// ReviewCondition reviews a plugin's condition, in either language.
func ReviewCondition(source string) Review {
	var r reviewer
	r.trimsHost = true
	if expression.Validate(source, nil) == nil {
		r.comparisons = expression.Comparisons(source)
		r.ReadsConsumer = slices.ContainsFunc(r.comparisons, func(c comparison) bool { return isConsumerField(c.Field) })
	} else if _, tree, err := parseCEL(source); err == nil {
		r.collect(tree.NativeRep().Expr())
	}
	return r.finish()
}

// ReviewRoute reviews a route's expression.
func ReviewRoute(source string) Review {
	r := reviewer{comparisons: expression.Comparisons(source)}
	for _, c := range r.comparisons {
		if name, isHeader := strings.CutPrefix(c.Field, "http.headers."); isHeader {
			r.checkRoutedHeader(c.Field, name)
		}
	}
	return r.finish()
}

// ReviewRouteHeaders reviews the names in a route's field headers.
func ReviewRouteHeaders(names []string) Review {
	var r reviewer
	for _, name := range names {
		r.checkRoutedHeader(name, name)
	}
	return r.Review
}

// checkRoutedHeader reports a header that the router never gets from a client. A plugin's condition may get it from a login.
func (r *reviewer) checkRoutedHeader(field, name string) {
	sent := string(pdk.AppendUnescaped(nil, name))
	if sent == name { // as in the router, "_" stands for "-" unless the name has escapes
		sent = pdk.Hyphenate(name)
	}
	if pdk.SenderOf(sent) == pdk.NoSender {
		r.add(field+" never matches, because the gateway drops that header before routing, also from trusted_ips", "Have the sender use another name.")
	}
}

type comparison = expression.Comparison

type reviewer struct {
	Review
	comparisons []comparison
	// trimsHost means that http.host has no trailing dot.
	trimsHost bool
}

func isConsumerField(name string) bool {
	return strings.HasPrefix(name, "consumer.") || strings.HasPrefix(name, "consumer_group.")
}

// collect finds the comparisons and the consumer's fields in a CEL expression.
func (r *reviewer) collect(root ast.Expr) {
	// chains maps each operand of && or || to the outermost call of its chain.
	chains := map[int64]ast.Expr{}
	ast.PreOrderVisit(root, ast.NewExprVisitor(func(e ast.Expr) {
		path, isTest := presenceTest(e)
		if !isTest {
			path = pathOf(e)
		}
		r.ReadsConsumer = r.ReadsConsumer || isConsumerField(strings.Join(path, "."))
		if e.Kind() != ast.CallKind {
			return
		}

		function := e.AsCall().FunctionName()
		chain := chains[e.ID()]
		if function == operators.LogicalAnd || function == operators.LogicalOr {
			if chain == nil || chain.AsCall().FunctionName() != function {
				chain = e
			}
			for _, operand := range e.AsCall().Args() {
				chains[operand.ID()] = chain
			}
			return
		}

		for _, c := range comparisonsOf(e.AsCall()) {
			c.Group = -len(r.comparisons) - 1 // alone
			if chain != nil && function != operators.In {
				c.Group = int(chain.ID())
				c.Any = chain.AsCall().FunctionName() == operators.LogicalOr
			}
			r.comparisons = append(r.comparisons, c)
		}
	}))
}

// comparisonsOf returns the comparisons of a field with a string that a call makes.
func comparisonsOf(call ast.CallExpr) (list []comparison) {
	add := func(subject ast.Expr, operator string, literal ast.Expr) {
		text, isString := stringLiteral(literal)
		if !isString {
			return
		}
		if subject.Kind() == ast.CallKind && subject.AsCall().FunctionName() == operators.Index {
			if indexed := fieldName(subject.AsCall().Args()[0]); isListField(indexed) && (operator == opEqual || operator == opNotEqual) {
				list = append(list, comparison{Field: indexed, Operator: opElement, Text: text})
			}
		}
		if name := fieldName(subject); name != "" {
			list = append(list, comparison{Field: name, Operator: operator, Text: text})
		}
	}

	args := call.Args()
	if call.IsMemberFunction() {
		args = slices.Concat([]ast.Expr{call.Target()}, args)
	}
	if len(args) != 2 {
		return nil
	}

	switch operator := celOperators[call.FunctionName()]; {
	case call.FunctionName() == operators.In && args[1].Kind() == ast.ListKind:
		for _, element := range args[1].AsList().Elements() {
			add(args[0], opEqual, element)
		}
	case call.FunctionName() == operators.In && isListField(fieldName(args[1])):
		add(args[1], opElement, args[0])
	case operator == opEqual || operator == opNotEqual:
		add(args[0], operator, args[1])
		add(args[1], operator, args[0])
	case operator != "":
		add(args[0], operator, args[1])
	}
	return list
}

// fieldName returns the name of the field that e is, or "".
func fieldName(e ast.Expr) string {
	path := pathOf(e)
	if len(path) < 2 {
		return ""
	}
	if _, known := lookupField(path); !known {
		return ""
	}
	return strings.Join(path, ".")
}

func (r *reviewer) finish() Review {
	type key struct {
		group int
		field string
		lower bool
	}
	firsts := map[key]comparison{}

	for _, c := range r.comparisons {
		if len(r.Mistakes) == maxMistakes {
			break
		}
		r.checkLiteral(c)

		if !canConflict(c) {
			continue
		}
		k := key{c.Group, c.Field, c.Lower}
		if first, seen := firsts[k]; seen {
			r.checkPair(first, c)
		} else {
			firsts[k] = c
		}
	}
	return r.Review
}

// checkLiteral reports a literal that the field cannot hold, unless the text also has the corrected one.
func (r *reviewer) checkLiteral(c comparison) {
	m := r.mismatchOf(c)
	if m.reason == "" {
		r.addLiteral(c)
		return
	}

	isCorrection := func(other comparison) bool { return other.Field == c.Field && other.Text == m.corrected }
	if m.corrected != "" && slices.ContainsFunc(r.comparisons, isCorrection) {
		return
	}

	literal := "its literal"
	if isPublicField(c.Field) && !strings.Contains(c.Text, "?") { // a query can have a secret
		literal = fmt.Sprintf("%.100q", c.Text)
		if m.corrected != "" {
			m.fix = fmt.Sprintf("Write %.100q.", m.corrected)
		}
	}
	r.add(fmt.Sprintf("%.100s never matches %s, because %s", c.Field, literal, m.reason), m.fix)
}

func (r *reviewer) addLiteral(c comparison) {
	if (isWhole(c) || c.Operator == opPrefix) && !c.Lower && c.Text != "" && isPublicField(c.Field) {
		r.Literals = append(r.Literals, Literal{c.Field, strings.Clone(c.Text), c.Operator == opPrefix})
	}
}

// canConflict reports whether another comparison of the same field can make the chain of c constant.
func canConflict(c comparison) bool {
	switch {
	case !isPublicField(c.Field), isListField(c.Field):
		return false
	case c.Any:
		return c.Operator == opNotEqual
	}
	return c.Operator == opEqual || c.Operator == opPrefix
}

// checkPair reports a == "x" && a == "y", and a != "x" || a != "y".
func (r *reviewer) checkPair(a, b comparison) {
	admits := func(a, b comparison) bool { return a.Operator == opPrefix && strings.HasPrefix(b.Text, a.Text) }
	switch {
	case a.Text == b.Text, admits(a, b), admits(b, a):
	case a.Any:
		r.add(fmt.Sprintf("%s always differs from %.100q or from %.100q, so neither is excluded", a.Field, a.Text, b.Text), "Join the two with &&.")
	default:
		r.add(fmt.Sprintf("%s never matches both %.100q and %.100q", a.Field, a.Text, b.Text), "Join the two with ||, in parentheses.")
	}
}

func (r *reviewer) add(message, fix string) {
	if m := (Mistake{message, fix}); len(r.Mistakes) < maxMistakes && !slices.Contains(r.Mistakes, m) {
		r.Mistakes = append(r.Mistakes, m)
	}
}

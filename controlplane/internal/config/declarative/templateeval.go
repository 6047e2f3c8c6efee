package declarative

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"strconv"
	"strings"
	"text/template/parse"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Templates are parsed by the standard library but evaluated here. Template.Execute calls methods by
// name through reflection, which would make the linker keep every exported method in the binary.

type templateFunction func(args []any) (any, error)

// templateFunctions holds decK's template functions and Go's logic and formatting functions.
var templateFunctions = map[string]any{
	"env": stringFunc(func(name string) (string, error) {
		if !strings.HasPrefix(name, envPrefix) {
			return "", errors.New("the name of an environment variable must start with " + envPrefix)
		}
		value, set := os.LookupEnv(name)
		if !set {
			return "", fmt.Errorf("environment variable %s is not set", name)
		}
		return value, nil
	}),
	"toBool":  conversionFunc("a boolean", strconv.ParseBool),
	"toInt":   conversionFunc("an integer", strconv.Atoi),
	"toFloat": conversionFunc("a number", func(text string) (float64, error) { return strconv.ParseFloat(text, 64) }),
	"indent":  templateFunction(indentLines),
	"eq":      equalityFunc(true),
	"ne":      equalityFunc(false),
	"not": templateFunction(func(args []any) (any, error) {
		if len(args) != 1 {
			return nil, errors.New("expected one value")
		}
		return !isTruthy(args[0]), nil
	}),
	"and":   templateFunction(lastArg), // evaluator.evalCommand short-circuits
	"or":    templateFunction(lastArg),
	"print": templateFunction(func(args []any) (any, error) { return fmt.Sprint(args...), nil }),
	"printf": templateFunction(func(args []any) (any, error) {
		if format, ok := args[0].(string); ok {
			return fmt.Sprintf(format, args[1:]...), nil
		}
		return nil, errors.New("expected a format")
	}),
}

func stringFunc[T any](f func(string) (T, error)) templateFunction {
	return func(args []any) (any, error) {
		if text, ok := args[0].(string); ok && len(args) == 1 {
			return f(text)
		}
		return nil, errors.New("expected one string")
	}
}

// conversionFunc replaces the errors of convert, because they quote a value that may be secret.
func conversionFunc[T any](expected string, convert func(string) (T, error)) templateFunction {
	return stringFunc(func(text string) (T, error) {
		v, err := convert(text)
		if err != nil {
			return v, errors.New("expected " + expected)
		}
		return v, nil
	})
}

func indentLines(args []any) (any, error) {
	spaces, isInt := args[0].(int)
	text, isText := args[len(args)-1].(string)
	if len(args) != 2 || !isInt || !isText || spaces < 0 || spaces > 1000 {
		return nil, errors.New("expected up to 1000 spaces and a string")
	}
	return strings.ReplaceAll(text, "\n", "\n"+strings.Repeat(" ", spaces)), nil
}

func equalityFunc(want bool) templateFunction {
	return func(args []any) (any, error) {
		equal := false
		for _, other := range args[1:] {
			if fmt.Sprintf("%T", other) != fmt.Sprintf("%T", args[0]) {
				return nil, errors.New("expected values of the same type")
			}
			equal = equal || other == args[0]
		}
		if len(args) < 2 {
			return nil, errors.New("expected two values")
		}
		return equal == want, nil
	}
}

func lastArg(args []any) (any, error) { return args[len(args)-1], nil }

func isTruthy(v any) bool { return v != "" && v != false && v != 0 && v != 0.0 }

// evaluator expands one template. Its values are strings, booleans, ints and float64s.
type evaluator struct {
	tree   *parse.Tree
	out    bytes.Buffer
	copies []copiedText
	budget templateBudget
}

// variables holds the variables in scope, with "." for the value of the enclosing "with".
type variables map[string]*any

func expandTemplates(source string) (rendering, error) {
	e := evaluator{tree: parse.New("line"), budget: newTemplateBudget(source)}
	_, err := e.tree.Parse(source, templateStart, "}}", map[string]*parse.Tree{}, templateFunctions)
	if err == nil {
		err = e.evalList(e.tree.Root, variables{})
	}
	if err != nil {
		return rendering{}, errors.New(strings.Replace(strings.TrimPrefix(err.Error(), "template: "), "line:", "template on line ", 1))
	}
	return rendering{e.out.Bytes(), source, e.copies}, nil
}

func (e *evaluator) errorAtNode(n parse.Node, err error) error {
	location, text := e.tree.ErrorContext(n)
	return fmt.Errorf("%s: %s: %w", location, schema.Shorten(maskLiterals(text)), err)
}

func (e *evaluator) evalList(list *parse.ListNode, vars variables) (err error) {
	for i := 0; list != nil && i < len(list.Nodes) && err == nil; i++ {
		switch n := list.Nodes[i].(type) {
		case *parse.TextNode:
			e.copies = append(e.copies, copiedText{from: int(n.Pos), to: e.out.Len(), length: len(n.Text)})
			e.out.Write(n.Text)
		case *parse.ActionNode:
			err = e.evalAction(n, vars)
		case *parse.IfNode:
			err = e.evalBranch(&n.BranchNode, vars)
		case *parse.WithNode:
			err = e.evalBranch(&n.BranchNode, vars)
		default:
			err = e.errorAtNode(n, errors.ErrUnsupported)
		}
	}
	return err
}

func (e *evaluator) evalAction(n *parse.ActionNode, vars variables) error {
	v, err := e.evalPipeline(n.Pipe, vars)
	if err != nil || len(n.Pipe.Decl) > 0 {
		return err
	}
	if err := e.budget.spend(textCost(v)); err != nil {
		return e.errorAtNode(n.Pipe, err)
	}
	fmt.Fprint(&e.out, v)
	return nil
}

func (e *evaluator) evalBranch(n *parse.BranchNode, outer variables) error {
	if err := e.budget.spend(variableCost * int64(len(outer))); err != nil {
		return e.errorAtNode(n.Pipe, err)
	}
	vars := maps.Clone(outer)
	v, err := e.evalPipeline(n.Pipe, vars)
	switch {
	case err != nil:
		return err
	case !isTruthy(v):
		return e.evalList(n.ElseList, vars)
	case n.NodeType == parse.NodeWith:
		vars["."] = &v
	}
	return e.evalList(n.List, vars)
}

func (e *evaluator) evalPipeline(pipe *parse.PipeNode, vars variables) (v any, err error) {
	for _, command := range pipe.Cmds {
		if v, err = e.evalCommand(command, v, vars); err != nil {
			return nil, err
		}
	}
	for _, variable := range pipe.Decl {
		if old := vars[variable.Ident[0]]; pipe.IsAssign && old != nil {
			*old = v
		} else {
			vars[variable.Ident[0]] = new(v)
		}
	}
	return v, nil
}

// evalCommand evaluates one command of a pipeline. piped is the result of the previous command; unless it
// is nil, it becomes the last argument.
func (e *evaluator) evalCommand(n *parse.CommandNode, piped any, vars variables) (any, error) {
	name, isCall := n.Args[0].(*parse.IdentifierNode)
	if !isCall && (len(n.Args) > 1 || piped != nil) {
		return nil, e.errorAtNode(n, errors.New("expected a function"))
	} else if !isCall {
		return e.evalOperand(n.Args[0], vars)
	}

	var args []any
	for _, arg := range n.Args[1:] {
		v, err := e.evalOperand(arg, vars)
		if err != nil {
			return v, err
		}
		// "or" and "and" short-circuit.
		if name.Ident == "or" && isTruthy(v) {
			return v, nil
		}
		if name.Ident == "and" && !isTruthy(v) {
			return v, nil
		}
		args = append(args, v)
	}
	if piped != nil {
		args = append(args, piped)
	}
	if len(args) == 0 {
		return nil, e.errorAtNode(n, errors.New("expected an argument"))
	}

	if err := e.budget.spend(callCost(name.Ident, args)); err != nil {
		return nil, e.errorAtNode(n, err)
	}
	v, err := templateFunctions[name.Ident].(templateFunction)(args)
	if err != nil {
		return nil, e.errorAtNode(n, err)
	}
	return v, nil
}

func (e *evaluator) evalOperand(n parse.Node, vars variables) (any, error) {
	switch n := n.(type) {
	case *parse.StringNode:
		return n.Text, nil
	case *parse.BoolNode:
		return n.True, nil
	case *parse.NumberNode:
		if n.IsInt && !strings.Contains(n.Text, ".") {
			return int(n.Int64), nil
		} else if n.IsFloat {
			return n.Float64, nil
		}
	case *parse.PipeNode:
		return e.evalPipeline(n, vars)
	case *parse.VariableNode, *parse.DotNode:
		if v := vars[n.String()]; v != nil {
			return *v, nil
		}
	}

	return nil, e.errorAtNode(n, errors.ErrUnsupported)
}

package declarative

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/hint"
)

// knownTags are the explicit tags that are obeyed, by the kind of their node.
var knownTags = map[yaml.Kind][]string{
	yaml.ScalarNode:   {"!!str", "!!int", "!!float", "!!bool", "!!null", "!!timestamp", "!!merge"},
	yaml.MappingNode:  {"!!map"},
	yaml.SequenceNode: {"!!seq"},
}

// msgUnknownTag does not name the tag, which may be the rest of a password.
const msgUnknownTag = "unknown tag: quote a value that starts with !; for an environment variable " + hint.ForVariable

func hasUnknownTag(n *yaml.Node) bool {
	if n.Tag == "!" {
		return n.Style == 0 // it would drop the negation from "! a"; some libraries write it before quotes
	}
	return n.Style&yaml.TaggedStyle != 0 && !slices.Contains(knownTags[n.Kind], n.ShortTag())
}

// ambiguousInteger matches the integers that differ between YAML 1.1, where a leading zero means octal, and 1.2.
var ambiguousInteger = regexp.MustCompile(`^[-+]?0[0_]*[1-7]_*[0-7][0-7_]*$`)

// convertScalar returns nil, a string, or the result of withSpelling. A number that is ambiguous or not finite stays
// a string, which only a text field accepts.
func convertScalar(n *yaml.Node) (any, error) {
	if n.Style == 0 {
		switch n.Value { // as in YAML 1.1, which Kong reads
		case "true", "yes", "Yes", "YES", "on", "On", "ON":
			return withSpelling(true, n.Value), nil
		case "false", "no", "No", "NO", "off", "Off", "OFF":
			return withSpelling(false, n.Value), nil
		}
	}

	switch n.ShortTag() {
	case "!!null":
		return nil, nil
	case "!!bool":
		var b bool
		if err := n.Decode(&b); err != nil {
			return nil, errors.New("expected a boolean after the tag !!bool")
		}
		return withSpelling(b, n.Value), nil
	case "!!int", "!!float":
		return convertNumber(n)
	default:
		return n.Value, nil
	}
}

func convertNumber(n *yaml.Node) (any, error) {
	if strings.HasPrefix(strings.TrimLeft(n.Value, "+-"), "0") && ambiguousInteger.MatchString(n.Value) {
		return n.Value, nil
	}
	if n.ShortTag() == "!!int" {
		if i, err := strconv.ParseInt(strings.ReplaceAll(n.Value, "_", ""), 0, 64); err == nil {
			return withSpelling(i, n.Value), nil
		}
	}

	var f float64
	if err := n.Decode(&f); err != nil {
		return nil, fmt.Errorf("expected a number after the tag %s", n.ShortTag())
	}
	if math.IsInf(f, 0) || math.IsNaN(f) {
		return n.Value, nil
	}
	return withSpelling(f, n.Value), nil
}

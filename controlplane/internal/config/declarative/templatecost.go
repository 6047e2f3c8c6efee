package declarative

import (
	"fmt"
	"strings"
	"unicode"
)

const (
	// The templates of a file may cost freeTemplateCost bytes plus expansionRatio times its size, up to
	// maxRenderedBytes. Every value that is passed, computed or printed counts, so this bounds time too.
	freeTemplateCost = 64 << 20

	// variableCost is the size of a variable that is copied into an "if" or "with", in bytes.
	variableCost = 64
	// maxScalarText is the length of the longest number that fmt prints, with its note about a wrong verb.
	maxScalarText = 400
	// maxEscapeRatio is the growth of a string under "% #x", the most of any verb.
	maxEscapeRatio = 5
)

var errTemplateCost = fmt.Errorf("templates produce too much text: the limit is %d MiB plus %d times the size of the file, up to 1 GiB",
	freeTemplateCost>>20, expansionRatio)

// templateBudget is the number of bytes that the templates of a file may still cost.
type templateBudget int64

func newTemplateBudget(source string) templateBudget {
	return templateBudget(min(freeTemplateCost+expansionRatio*int64(len(source)), maxRenderedBytes))
}

// spend must be called before the work that it pays for.
func (b *templateBudget) spend(cost int64) error {
	if cost > int64(*b) {
		return errTemplateCost
	}
	*b -= templateBudget(cost)
	return nil
}

// textCost returns an upper bound of the length of a printed value.
func textCost(v any) int64 {
	const maxNumberText = 32
	if text, ok := v.(string); ok {
		return int64(len(text))
	}
	return maxNumberText
}

// callCost returns an upper bound of the bytes that a function reads and returns. args is not empty.
func callCost(name string, args []any) int64 {
	var total, longest, largestNumber int64
	for i, arg := range args {
		total += textCost(arg)
		if i > 0 { // the first is the format
			longest = max(longest, textCost(arg))
		}
		if n, ok := arg.(int); ok {
			largestNumber = max(largestNumber, min(int64(max(n, -n)), maxRenderedBytes))
		}
	}

	switch name {
	case "indent":
		text, _ := args[len(args)-1].(string)
		return total + largestNumber*int64(strings.Count(text, "\n"))
	case "printf":
		format, _ := args[0].(string)
		verbs := int64(strings.Count(strings.ReplaceAll(format, "%%", ""), "%"))
		starWidths := int64(strings.Count(format, "*")) * largestNumber
		// Each verb can print any argument, as "%[1]s" does.
		return total + verbs*(maxScalarText+maxEscapeRatio*longest) + starWidths + literalWidths(format)
	}
	return total
}

// literalWidths returns the sum of the numbers between each "%" and the next letter: its width and precision.
func literalWidths(format string) (sum int64) {
	var number int64
	inVerb := false
	for _, c := range format + " " {
		if inVerb && c >= '0' && c <= '9' {
			number = min(10*number+int64(c-'0'), maxRenderedBytes)
			continue
		}
		sum += number
		number = 0
		inVerb = c == '%' || (inVerb && !unicode.IsLetter(c))
	}
	return sum
}

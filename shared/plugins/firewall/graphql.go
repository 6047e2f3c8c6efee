package firewall

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/corazawaf/coraza/v3/types/variables"
	"github.com/vektah/gqlparser/v2/ast"
	"github.com/vektah/gqlparser/v2/lexer"
)

// graphQLArgument is the name under which the rules see each string of a GraphQL document.
const graphQLArgument = "graphql.string"

var (
	// graphQLEndpoints are the last segments of the paths that serve GraphQL. A client can send any header to any path, so no header counts.
	graphQLEndpoints = []string{"graphql", "graphql.json", "gql"}
	// graphQLDocuments matches the arguments that hold a document: in a URL, in JSON, in a batch, or as the body.
	graphQLDocuments = regexp.MustCompile(`(?i)^(?:query|json\.(?:[0-9]+\.)?query|` + textArgument + `)$`)
	// graphQLTags select the rules that take GraphQL's syntax for SQL or for a shell's.
	graphQLTags = []string{"attack-sqli", "attack-rce"}
)

// inspectGraphQL shows the rules for SQL and commands only the strings of GraphQL documents. The other rules still see the whole documents.
func (in *inspection) inspectGraphQL() {
	if !in.CoreRuleSet || !slices.Contains(graphQLEndpoints, strings.ToLower(path.Base(in.x.Request.Path))) {
		return
	}

	var texts []string
	for _, document := range in.tx.Variables().Args().FindRegex(graphQLDocuments) {
		var isValid bool
		if texts, isValid = appendStrings(texts, document.Value(), in.MaxValues); !isValid {
			return
		}
	}
	if len(texts) > in.MaxValues {
		in.reportGap(in.tooManyValues())
		return
	}

	for _, text := range texts {
		in.addValue(graphQLArgument, text)
	}
	for _, tag := range graphQLTags {
		for _, r := range in.program.tagged[tag] {
			in.tx.RemoveRuleTargetByID(r.id, variables.Args, "", graphQLDocuments)
		}
	}
}

// appendStrings appends the strings of a document, until there are more than limit. It reports whether all tokens were GraphQL's.
func appendStrings(texts []string, document string, limit int) (_ []string, isValid bool) {
	tokens := lexer.New(&ast.Source{Input: document})
	for len(texts) <= limit {
		token, err := tokens.ReadToken()
		switch {
		case err != nil:
			return nil, false
		case token.Kind == lexer.EOF:
			return texts, true
		case token.Kind == lexer.String, token.Kind == lexer.BlockString:
			texts = append(texts, token.Value)
		}
	}
	return texts, true
}

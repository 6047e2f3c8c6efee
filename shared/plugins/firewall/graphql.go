package firewall

import (
	"regexp"
	"slices"
	"strings"

	"github.com/corazawaf/coraza/v3/types/variables"
	"github.com/vektah/gqlparser/v2/ast"
	"github.com/vektah/gqlparser/v2/lexer"
	"github.com/vektah/gqlparser/v2/parser"
)

// The names under which the rules see each string and each comment of a GraphQL document.
const (
	graphQLString  = "graphql.string"
	graphQLComment = "graphql.comment"
)

// maxGraphQLTokens bounds the memory and the depth of the parser. A longer document is inspected as any other text.
const maxGraphQLTokens = 15_000

// libinjectionRule still sees the whole documents. It reads them as SQL would, where a quote in a comment can end a string.
const libinjectionRule = 942100

var (
	// graphQLDocuments matches the arguments that hold a document: in a URL, in JSON, in a batch, or as the body.
	graphQLDocuments = regexp.MustCompile(`(?i)^(?:query|json\.(?:[0-9]+\.)?query|` + textArgument + `)$`)
	// graphQLTags select the rules that take GraphQL's syntax for SQL or for a shell's.
	graphQLTags = []string{"attack-sqli", "attack-rce"}
)

// inspectGraphQL shows the rules for SQL and commands only the strings and comments of GraphQL documents. The other rules
// still see the whole documents. A client can send any header to any path, so only the path counts.
func (in *inspection) inspectGraphQL() {
	path := strings.ToLower(strings.TrimSuffix(in.path, "/"))
	isEndpoint := slices.ContainsFunc(in.graphQLPaths, func(w wildcard) bool { return w.matches(path) })
	if !in.CoreRuleSet || !isEndpoint || isAmbiguous(in.path) {
		return
	}

	var texts []lexer.Token
	for _, document := range in.tx.Variables().Args().FindRegex(graphQLDocuments) {
		if document.Value() != "" && !isGraphQL(document.Value()) { // a persisted query has none
			return
		}

		texts = appendTexts(texts, document.Value())
		if len(texts) > in.MaxValues {
			in.reportGap(in.tooManyValues())
			return
		}
	}

	for _, text := range texts {
		if text.Kind == lexer.Comment {
			in.addComment(strings.TrimLeft(text.Value, "# \t"))
		} else {
			in.addValue(graphQLString, text.Value)
		}
	}
	for _, tag := range graphQLTags {
		for _, r := range in.program.tagged[tag] {
			if r.id != libinjectionRule {
				in.tx.RemoveRuleTargetByID(r.id, variables.Args, "", graphQLDocuments)
			}
		}
	}
}

// addComment adds a comment as an argument. It skips commented-out GraphQL without strings, which the document could also
// contain uncommented.
func (in *inspection) addComment(comment string) {
	isCode := !strings.ContainsAny(comment, `"#`) && isGraphQL("{"+comment+"}")
	if !isCode {
		in.addValue(graphQLComment, comment)
	}
}

func isGraphQL(document string) bool {
	parsed, err := parser.ParseQueryWithTokenLimit(&ast.Source{Input: document}, maxGraphQLTokens)
	return err == nil && len(parsed.Operations) > 0
}

// appendTexts appends the strings and the comments of a valid document.
func appendTexts(texts []lexer.Token, document string) []lexer.Token {
	tokens := lexer.New(&ast.Source{Input: document})
	for {
		token, err := tokens.ReadToken()
		switch {
		case err != nil, token.Kind == lexer.EOF:
			return texts
		case token.Kind == lexer.String, token.Kind == lexer.BlockString, token.Kind == lexer.Comment:
			texts = append(texts, token)
		}
	}
}

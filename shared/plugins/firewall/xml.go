package firewall

import (
	"bytes"
	"encoding/xml"
	"regexp"
	"slices"
	"strings"
)

// attributesKey is Coraza's key for the values of all attributes.
const attributesKey = "//@*"

// schemaAttributes name the schemas of a document.
var schemaAttributes = []string{"schemaLocation", "noNamespaceSchemaLocation"}

// plainURIs matches a list of URIs without quotes, brackets or queries.
var plainURIs = regexp.MustCompile(`^[\w:/.#~\s-]*$`)

var asSpaces = strings.NewReplacer("\t", " ", "\r", " ", "\n", " ")

// countNamespaces returns how often a document declares each plain value as a namespace, or as the location of its schema.
func countNamespaces(document []byte) map[string]int {
	counts := map[string]int{}
	decoder := xml.NewDecoder(bytes.NewReader(document))
	for {
		token, err := decoder.RawToken()
		if err != nil {
			return counts // Coraza's parser judges the document
		}

		element, _ := token.(xml.StartElement)
		for _, attribute := range element.Attr {
			isDeclaration := attribute.Name.Space == "xmlns" || attribute.Name == xml.Name{Local: "xmlns"}
			isLocation := attribute.Name.Space != "" && slices.Contains(schemaAttributes, attribute.Name.Local)
			isNamespace := isDeclaration || isLocation
			if !isNamespace || !plainURIs.MatchString(attribute.Value) {
				continue
			}

			// Coraza has a value with line breaks twice: as it is, and with spaces in their place.
			counts[attribute.Value]++
			if spaced := asSpaces.Replace(attribute.Value); spaced != attribute.Value {
				counts[spaced]++
			}
		}
	}
}

// hideNamespaces removes the namespaces from the attributes that the rules see. They are only names, and many have
// localhost, XHTML or ../ in them, as attacks do.
func (in *inspection) hideNamespaces() {
	if len(in.namespaces) == 0 {
		return
	}

	values := in.tx.Variables().RequestXML()
	values.Set(attributesKey, slices.DeleteFunc(slices.Clone(values.Get(attributesKey)), func(value string) bool {
		in.namespaces[value]--
		return in.namespaces[value] >= 0
	}))
}

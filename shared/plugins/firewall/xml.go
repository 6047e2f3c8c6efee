package firewall

import (
	"bytes"
	"encoding/xml"
	"regexp"
	"slices"
)

// attributesKey is Coraza's key for the values of all attributes.
const attributesKey = "//@*"

var plainURI = regexp.MustCompile(`^[\w:/.#~-]*$`)

// countNamespaces returns how often a document declares each plain URI as a namespace.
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
			if isDeclaration && plainURI.MatchString(attribute.Value) {
				counts[attribute.Value]++
			}
		}
	}
}

// hideNamespaces removes the namespaces from the attributes that the rules see. No server fetches one, and many name
// localhost or XHTML, as attacks do.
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

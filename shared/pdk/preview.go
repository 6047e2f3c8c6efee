package pdk

// Previewer is a [Host] that can tell a plugin what another one will add to the response.
//
// For bundled plugins.
type Previewer interface {
	// HeaderFilterOf returns the header filter of the named plugin, or nil unless that has been selected for the request so far.
	HeaderFilterOf(plugin string) func(*Exchange) error
}

package pdk

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
)

// Secrets says what logs, traces and mirrors must not get of an exchange. The exchange itself keeps the real values,
// so code that names one gets it. Package record has the functions that mask them.
//
// For bundled plugins.
type Secrets struct {
	// Workspace holds the names that the workspace's plugins read. Before routing, it holds those of all plugins. It may be nil.
	Workspace *SecretNames
	// Inherited is set for a subrequest, whose own query may have values that its parent's plugins put there.
	Inherited bool

	local  []*SecretNames
	values []string
}

// AddNames adds the names of a config that applies to the exchange.
func (s *Secrets) AddNames(names *SecretNames) { s.local = append(s.local, names) }

// Add declares a value secret, under whatever name it stands. It must remain valid as long as the exchange.
func (s *Secrets) Add(value string) {
	if value != "" && !slices.Contains(s.values, value) {
		s.values = append(s.values, value)
	}
}

// Values returns what [Secrets.Add] has added. The caller must not modify it.
func (s *Secrets) Values() []string { return s.values }

// standardFilter has the headers that are always secret.
var standardFilter = func() (f NameFilter) {
	f.add("Cookie")
	for _, ending := range trait.CredentialEndings() {
		f.add(ending)
	}
	return f
}()

// isStandardSecret reports whether a header is secret whatever is configured.
func isStandardSecret(name string) bool {
	return name == "Authorization" || EqualFold(name, "Cookie") || EqualFold(name, "Set-Cookie") || trait.SuggestsCredential(name)
}

// IsHeader reports whether a header's whole value is secret.
func (s *Secrets) IsHeader(name string) bool {
	return (standardFilter.MayHave(name) && isStandardSecret(name)) || s.IsField(name)
}

// HeaderFilter returns a quick test for IsHeader, for code that asks about many headers.
func (s *Secrets) HeaderFilter() NameFilter {
	f := standardFilter
	f.addSet(s.Workspace)
	for _, names := range s.local {
		f.addSet(names)
	}
	return f
}

// IsArgument reports whether the value of a query argument is secret. name is not escaped.
func (s *Secrets) IsArgument(name string) bool {
	if s.Workspace.covers(name) {
		return true
	}
	for _, names := range s.local {
		if names.covers(name) {
			return true
		}
	}
	return false
}

// IsField reports whether a field of a body is secret. Unlike an argument, it is not if its name merely suggests that.
func (s *Secrets) IsField(name string) bool {
	return s.Workspace.Has(name) || slices.ContainsFunc(s.local, func(names *SecretNames) bool { return names.Has(name) })
}

// IsEmpty reports whether nothing is secret but the standard headers.
func (s *Secrets) IsEmpty() bool {
	return s.Workspace == nil && len(s.local) == 0 && len(s.values) == 0
}

// Clone returns a copy that shares no memory with the exchange.
func (s *Secrets) Clone() Secrets {
	c := Secrets{Workspace: s.Workspace, Inherited: s.Inherited, local: slices.Clone(s.local)}
	for _, value := range s.values {
		c.values = append(c.values, strings.Clone(value))
	}
	return c
}

// emptied returns the zero value with the capacity of s.
func (s *Secrets) emptied() Secrets {
	clear(s.local)
	clear(s.values)
	return Secrets{local: s.local[:0], values: s.values[:0]}
}

// SecretNames is an immutable set of names of headers, query arguments and body fields. It ignores case, and takes "_"
// for "-": a key under a misspelled name is refused, but still valid.
//
// For the host.
type SecretNames struct {
	folded map[string]struct{}
	filter NameFilter
	// unnamed is trait.Credentials.Unnamed.
	unnamed bool
}

// NewSecretNames returns the set of some names, or nil if that would cover nothing. With unnamed, it also covers each
// argument whose name suggests a credential.
//
// For the host.
func NewSecretNames(names []string, unnamed bool) *SecretNames {
	s := &SecretNames{folded: map[string]struct{}{}, unnamed: unnamed}
	for _, name := range names {
		if name != "" {
			s.filter.add(name)
			s.folded[string(appendFolded(nil, name))] = struct{}{}
		}
	}
	if len(s.folded) == 0 && !unnamed {
		return nil
	}
	return s
}

// Has reports whether the set lists a name. s may be nil.
func (s *SecretNames) Has(name string) bool {
	return s != nil && s.filter.MayHave(name) && s.lookUp(name)
}

// Filter returns a quick test for Has. s must not be nil.
func (s *SecretNames) Filter() *NameFilter { return &s.filter }

func (s *SecretNames) lookUp(name string) bool {
	var buffer [64]byte
	_, ok := s.folded[string(appendFolded(buffer[:0], name))]
	return ok
}

func (s *SecretNames) covers(name string) bool {
	return s != nil && (s.Has(name) || (s.unnamed && trait.SuggestsCredential(name)))
}

// SuggestsCredential reports whether a name ends like that of a credential, as X-Api-Key and access_token do.
//
// For the host.
func SuggestsCredential(name string) bool { return trait.SuggestsCredential(name) }

// NameFilter is a Bloom filter of secret names, which rules most others out.
//
// For bundled plugins.
type NameFilter [4]uint64

// MayHave returns false only for a name that is not secret.
func (f *NameFilter) MayHave(name string) bool {
	bit := secretNameBit(name)
	return f[bit/64]>>(bit%64)&1 != 0
}

func (f *NameFilter) add(name string) {
	bit := secretNameBit(name)
	f[bit/64] |= 1 << (bit % 64)
}

func (f *NameFilter) addSet(s *SecretNames) {
	if s == nil {
		return
	}
	for i := range f {
		f[i] |= s.filter[i]
	}
}

// foldedBytes maps the bytes of a name to those that SecretNames compares.
var foldedBytes = func() (table [256]byte) {
	for c := range table {
		table[c] = byte(c) | 0x20
	}
	table['_'] = '-'
	return table
}()

// secretNameBit hashes the last three bytes of a name, so that a filter with "key" also has X-Api-Key.
// Its factors keep common headers out of standardFilter.
func secretNameBit(name string) uint8 {
	n := len(name)
	if n < 3 {
		return 0
	}
	tail := name[n-3 : n]
	return foldedBytes[tail[0]]*33 + foldedBytes[tail[1]]*7 + foldedBytes[tail[2]]
}

func appendFolded(b []byte, name string) []byte {
	for i := range len(name) {
		b = append(b, foldedBytes[name[i]])
	}
	return b
}

// Package fielddef has the types and builders that declare the fields of a schema. It validates nothing.
// Package schema re-exports every name, so plugins need not import this package.
package fielddef

// Object is a decoded entity, record or map.
type Object = map[string]any

// Type is the type of a field, in Kong's vocabulary.
type Type string

// Types of fields.
const (
	String  Type = "string"
	Integer Type = "integer"
	Number  Type = "number"
	Boolean Type = "boolean"
	Set     Type = "set"
	Array   Type = "array"
	Map     Type = "map"
	Record  Type = "record"
	Foreign Type = "foreign"
	JSON    Type = "json"
	Any     Type = "any"
)

// Field is one field of a schema or record, or the elements, keys or values of a
// container. The zero value of each attribute means that it does not apply.
type Field struct {
	Name        string
	Type        Type
	Description string

	// Presence and defaults.
	Required bool
	// NotRequired makes /schemas show "required": false explicitly, as some of Kong's schemas do.
	NotRequired bool
	// Default is the value of an absent field. Null behaves like no default, but is rendered as
	// "default": null.
	Default any
	// Auto fields are filled when absent: a UUID, a timestamp, or a random string.
	Auto      bool
	UUID      bool
	Timestamp bool
	// Immutable fields keep their first value.
	Immutable bool

	// Uniqueness, within a workspace or across all workspaces.
	Unique         bool
	UniqueAcrossWS bool
	// NotUnique makes /schemas show "unique": false explicitly, as one of Kong's schemas does.
	NotUnique bool
	// Reference is the kind that a Foreign field refers to; OnDelete is "cascade",
	// "null" or "" (restrict).
	Reference string
	OnDelete  string

	// Value constraints.
	OneOf, NotOneOf []any
	// OneOfExtra lists accepted values that open-source Kong does not have. They are omitted from
	// /schemas and from error messages, so that both stay identical to Kong's.
	OneOfExtra []any
	Between    []float64 // inclusive lower and upper bound
	Gt         *float64
	// Lengths count bytes for strings and elements for containers. As in Kong, a string without LenMin
	// must not be empty.
	LenEq          *int
	LenMin, LenMax *int
	StartsWith     string
	Match          string // Lua pattern
	NotMatch       string // Lua pattern
	MatchAll       []Pattern
	MatchAny       *PatternSet
	MatchNone      []Pattern
	Eq             *any // the required value; Must(nil) requires null
	Ne             *any
	Contains       any
	IsRegex        bool
	// RegexSize returns the compiled size of the regular expressions in a value. Set it on fields that
	// contain regular expressions but do not set IsRegex, such as route paths. See AsRegex.
	RegexSize func(value string) int
	// MutuallyExclusiveSubsets requires all elements of a Set to come from one of the subsets.
	MutuallyExclusiveSubsets [][]string
	// ExtraSubsets are additional MutuallyExclusiveSubsets that Kong 3.9 does not have. They are not
	// shown in /schemas.
	ExtraSubsets [][]string
	// Err replaces the standard message of a failed constraint, such as Match or OneOf.
	Err string
	// Check is a custom validator that runs last. The text of its error becomes the message; a
	// *Violation becomes the field's nested messages.
	Check func(value any) error
	// CheckName is a label, such as "host", by which other code can tell which Check a field has.
	CheckName string

	// Containers.
	Elements     *Field
	Keys, Values *Field
	Fields       []Field // the members of a Record
	// Checks are rules across the fields of a Record.
	Checks []EntityCheck
	// Shorthands are input-only fields of a Record that expand to other fields.
	Shorthands []Shorthand
	// Hints lay out a Record in forms. /schemas shows them only with extra=true.
	Hints *Hints

	// JSONSchema is rendered with a field of type JSON. It is not enforced; set Check for that.
	JSONSchema Object

	// Referenceable fields accept vault references. Encrypted fields hold secrets.
	Referenceable bool
	Encrypted     bool
	// QuoteSecret escapes a value from a vault so that it stands for itself. A referenceable field needs it
	// if its values are templates.
	QuoteSecret func(secret string) string
	// ReadsClaims, if not nil, reports whether a value has a template that reads access_token.claims.
	ReadsClaims func(v any) bool
	// Visibility declares a string public, wholly or in part. /schemas does not show it.
	Visibility Visibility

	// Abstract fields, such as a plugin's config, are defined by a subschema.
	Abstract    bool
	Deprecation *Deprecation
	// Transient fields are accepted and returned but not stored.
	Transient bool
	// Indexed makes data planes index the entities by this field.
	Indexed bool
	// Hidden fields are never returned by the Admin API.
	Hidden bool
	// Extra marks a field that Kong 3.9 does not have. Such a field never appears in /schemas. While it
	// is unset or has its default value, it is neither stored nor returned, so that an exported
	// configuration still loads into Kong; but see Schema.KeepsExtras. CompleteConfig adds the default
	// before a plugin reads its config.
	Extra bool
	// NullIsDefault makes an explicit null act as the default. See DefaultingNulls.
	NullIsDefault bool
	// AcceptsNumber makes an Array take a single number as a list of one, for a field that was not a list
	// in earlier versions of Kong.
	AcceptsNumber bool
	// Unsupported fields accept only their default or null. See AsUnsupported.
	Unsupported bool
	// UnsupportedValues lists values that Kong accepts and Sluice rejects. See Except.
	UnsupportedValues []any
	// FeatureOn decides from the enclosing record whether the field's feature is in use. See OnlyWhen.
	FeatureOn func(record Object) bool
	// Reach lists the resources outside its workspace that the field gives access to.
	Reach Reach
	// ReachWhen decides from the enclosing record whether Reach applies. See ReachingWhen.
	ReachWhen func(record Object) bool
	// NullWith names a sibling field. If a subschema requires that field to be null, this one must be
	// null too.
	NullWith string
	// KnownWith names sibling fields. Unless one of them is set, this field is refused as unknown, as
	// Kong refuses it.
	KnownWith []string
}

// Pattern is a Lua pattern and the message to report when its constraint fails.
type Pattern struct {
	Pattern string
	Err     string
}

// PatternSet is a list of Lua patterns of which one must match.
type PatternSet struct {
	Patterns []string
	Err      string
	// Beyond lists additional accepted patterns. They are not shown in /schemas, which clients compare
	// with Kong's.
	Beyond []string
}

// Deprecation describes a deprecated field in /schemas.
type Deprecation struct {
	Message          string
	RemovalInVersion string
	OldDefault       any
	ReplacedWith     []Replacement
}

// Replacement is the path of the field that replaces a deprecated one.
type Replacement struct {
	Path []string
}

// Shorthand is an input field that expands to other fields, as a service's url does.
//
// If it has Deprecation.ReplacedWith and neither Expand nor Translate, it is an alias: its value is
// written to the replacement path and read back from there. If it has both ReplacedWith and Expand, it
// never overwrites replacement fields that are set, and responses omit it unless it has Translate.
type Shorthand struct {
	Field Field
	// Expand returns the fields that value expands to. A nil value is null.
	Expand func(value any) (Object, error)
	// Translate computes the shorthand's value for responses from the whole record. If Translate is
	// nil, the shorthand is omitted.
	Translate   func(record Object) any
	Deprecation *Deprecation
}

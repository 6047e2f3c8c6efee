package fielddef

// Hints describe how a form lays out the members of a record, and what the control plane warns of. They do
// not affect validation.
//
// Paths are dotted and relative to the record, as in "model.name". They do not lead into lists, maps or
// records that have hints of their own. In a list of paths, * matches any text, and the path of a record
// stands for all its members.
type Hints struct {
	// Summary says in a sentence what a plugin does. Set it on the field "config".
	Summary string `json:"summary,omitempty"`
	// Category is a plugin's heading in the catalog, such as "Authentication". Set it on the field "config".
	Category string `json:"category,omitempty"`
	// First lists the fields that most users need, in order. The others are in collapsed groups.
	First []string `json:"first,omitempty"`
	// Groups sorts the other fields. A field belongs to the first group that lists it. The remaining ones
	// are grouped by the record that contains them.
	Groups []FieldGroup `json:"groups,omitempty"`
	// Conditions hide fields that have no effect. A field that is set or invalid is always shown, and the
	// control plane reports it as ignored.
	Conditions []FieldCondition `json:"conditions,omitempty"`
	// Multiline lists the strings, and lists of strings, that contain line breaks.
	Multiline []string `json:"multiline,omitempty"`
	// Warnings point out valid but risky configurations.
	Warnings []FieldWarning `json:"warnings,omitempty"`
	// Rules declare further mistakes. Unlike Conditions and Warnings, they affect neither forms nor data planes.
	Rules []Rule `json:"-"`
	// OtherDefaults lists, by path, the values that dumps of other Kong versions have for a field that nobody
	// set. Like the default, they break no rule.
	OtherDefaults map[string][]any `json:"-"`
	// MayAuthenticate says that a plugin can set the consumer, whatever its role. Set it on the field "config".
	MayAuthenticate bool `json:"-"`
}

// FieldGroup is a titled section of a form.
type FieldGroup struct {
	Title  string   `json:"title"`
	Fields []string `json:"fields"`
}

// FieldCondition shows Fields only while the field If has or contains one of the values in Is. If Is is
// empty, any value other than null and false will do.
type FieldCondition struct {
	Fields []string `json:"fields"`
	If     string   `json:"if"`
	Is     []string `json:"is,omitempty"`
}

// FieldWarning shows Text while the space-separated fields in Unset are all empty. If and Is are optional, and restrict the
// warning as in [FieldCondition].
type FieldWarning struct {
	Text  string   `json:"text"`
	Unset string   `json:"unset"`
	If    string   `json:"if,omitempty"`
	Is    []string `json:"is,omitempty"`
}

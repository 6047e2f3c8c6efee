package settings

// Plane identifies the control plane, the data plane, or both.
type Plane uint8

// Planes are bits, so that a key can belong to both.
const (
	ControlPlane Plane = 1 << iota
	DataPlane
	BothPlanes = ControlPlane | DataPlane
)

func (p Plane) String() string {
	switch p {
	case ControlPlane:
		return "control plane"
	case DataPlane:
		return "data plane"
	case BothPlanes:
		return "both planes"
	}
	return "no plane"
}

// Kind is the type of a setting. It determines the syntax and the accessor.
type Kind uint8

// Kinds of values. The zero value is invalid.
const (
	// String is any text.
	String Kind = iota + 1
	// Bool is on, off, true, false, yes or no.
	Bool
	// Int is an integer between Min and Max.
	Int
	// Share is a floating-point fraction from 0 to 1, such as a sampling rate.
	Share
	// Duration is a number of seconds, or numbers with units: 500ms, 30s, 5m, 1h, 1d.
	Duration
	// Size is a number of bytes, optionally with a binary unit: 8k, 10m, 1g.
	Size
	// Buffers is a number and a Size: 4 8k.
	Buffers
	// List is a comma-separated list.
	List
	// Networks is a List of IP addresses, CIDR ranges and "unix:".
	Networks
	// Labels is a List of key:value pairs.
	Labels
	// Listeners is "off" or addresses with flags, in Kong's syntax.
	Listeners
	// Address is host:port, or several separated by commas.
	Address
	// URL is an absolute http or https URL.
	URL
	// Path is a file or directory, resolved against the working directory.
	Path
	// Log is "off", or a file (relative to the prefix) with an optional format and parameters.
	Log
	// PEM is a path, the PEM text itself, or the PEM text in base64.
	PEM
	// AESKey is a 32-byte key: 64 hex digits, base64, or the path of a file that contains one of those
	// or the raw bytes.
	AESKey
	// PEMs is a List of PEM values. Each may contain several blocks.
	PEMs
	// Directive holds the arguments of an nginx directive, which Settings.Server interprets. Each nginx
	// block has its own value.
	Directive
)

// Key defines one setting.
type Key struct {
	// Name is in lower case with underscores, as in kong.conf.
	Name string
	// Also lists alternative names, which set the same nginx directive in other blocks. As in nginx,
	// the innermost block takes precedence.
	Also []string
	Kind Kind
	// Default is the default value in user syntax; "" means unset.
	Default string
	// Planes are the planes that use the setting.
	Planes Plane
	// OneOf lists the valid values of a String, or of a List's elements; empty means any.
	OneOf []string
	// Min and Max bound an Int; both 0 means any number.
	Min, Max int
	// Secret marks a setting whose value is masked wherever it is shown.
	Secret bool
	// Own marks a setting that Kong does not have.
	Own bool
	// Description is one sentence for --help.
	Description string
}

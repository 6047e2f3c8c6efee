package fielddef

// NameKind is what the strings of a field match or select. The control plane warns of a value that nothing of that
// kind can have, such as a header name with a comma. See [Matches].
type NameKind uint8

// Kinds of names.
const (
	// NameText is any text that is compared exactly, such as a username.
	NameText NameKind = iota + 1
	// NameGroup is the name of one group, tool, issuer or the like. It may be a distinguished name.
	NameGroup
	// NameHeader is the name of a header.
	NameHeader
	// NameHeaderList has names of headers that are separated by commas, or *.
	NameHeaderList
	// NameHeaderValue is the value of a header, or a regular expression after ~*.
	NameHeaderValue
	// NameCookie is the name of a cookie.
	NameCookie
	// NameArgument is the name of a query argument or form field.
	NameArgument
	// NameMember is the name of a top-level member of a body.
	NameMember
	// NameJSONPath is a path into a JSON body, such as a[*].b.
	NameJSONPath
	// NameClaim is the name of a top-level claim.
	NameClaim
	// NameClaimStep is one element of a list that leads to a nested claim.
	NameClaimStep
	// NameScope is one OAuth scope.
	NameScope
	// NameScopeList has scopes, groups or the like that are separated by spaces.
	NameScopeList
	// NameHost is a DNS name or an IP address, without a port.
	NameHost
	// NameOrigin is a web origin, a regular expression for origins, or *.
	NameOrigin
	// NameMethod is an HTTP method.
	NameMethod
	// NameMediaType is a media type, whose type or subtype may be *.
	NameMediaType
	// NamePath is a path that is compared literally with that of a request.
	NamePath
	// NamePathTemplate is a path that is sent, or that has parameters.
	NamePathTemplate
	// NameRoutePath is a path prefix, or a regular expression after ~.
	NameRoutePath
	// NamePattern is a regular expression.
	NamePattern
	// NameSource is source text that may contain regular expressions.
	NameSource
	// NameUser is a username that is sent before a colon and the password.
	NameUser
)
